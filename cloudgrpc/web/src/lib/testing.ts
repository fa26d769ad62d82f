/** Assertions for testing pure modules without an extra dependency. */

export function assertEquals(is: unknown, wanted: unknown): void {
  const [left, right] = [JSON.stringify(is, null, 1), JSON.stringify(wanted, null, 1)];
  if (left !== right) throw new Error(`is ${left}\nnot ${right}`);
}
