/** Polyfills for browsers from 2021 onwards. tests/support/page/script_level.ts lists the features they lack. */

function polyfill(owner: object, name: string, value: unknown): void {
  if (!(name in owner)) Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}

type Test = (item: unknown, index: number) => unknown;

function at(this: ArrayLike<unknown>, index: number): unknown {
  return this[index < 0 ? this.length + index : index];
}

/** Polyfill the few newer functions that the web app and its workers use. */
export function installPolyfills(): void {
  polyfill(Array.prototype, "at", at);
  polyfill(String.prototype, "at", at);
  polyfill(Array.prototype, "findLastIndex", function (this: unknown[], test: Test) {
    let index = this.length - 1;
    while (index >= 0 && !test(this[index], index)) index--;
    return index;
  });
  polyfill(Array.prototype, "findLast", function (this: unknown[], test: Test) {
    return this[this.findLastIndex(test)];
  });
  polyfill(Object, "hasOwn", (owner: object, key: string) => Object.prototype.hasOwnProperty.call(owner, key));
  polyfill(AbortSignal.prototype, "throwIfAborted", function (this: AbortSignal) {
    if (this.aborted) throw this.reason ?? new DOMException("", "AbortError");
  });
  polyfill(AbortSignal, "timeout", (ms: number) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(), ms);
    return controller.signal;
  });
}

/** Install the polyfills and remove the "browser too old" message. */
export function adaptToBrowser(): void {
  installPolyfills();
  polyfill(HTMLFormElement.prototype, "requestSubmit", function (this: HTMLFormElement) {
    if (this.reportValidity()) this.dispatchEvent(new Event("submit", { bubbles: true, cancelable: true }));
  });
  document.querySelector(".too-old")?.remove();
}
