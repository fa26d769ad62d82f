/** How fast bytes leave, as an average of the last seconds. */

const WINDOW_MS = 10_000;
const STEP_MS = 500;

export class Speed {
  /** Steps of half a second, each with its start and what it brought. */
  private steps: { at: number; amount: number }[] = [];

  add(amount: number, now = Date.now()): void {
    const last = this.steps.at(-1);
    if (last && now - last.at < STEP_MS) last.amount += amount;
    else this.steps.push({ at: now, amount });
    while (this.steps.length && now - this.steps[0].at > WINDOW_MS) this.steps.shift();
  }

  /** Per second; 0 until there is enough to tell. */
  perSecond(now = Date.now()): number {
    const known = this.steps.filter(({ at }) => now - at <= WINDOW_MS);
    const seconds = known.length ? (now - known[0].at) / 1000 : 0;
    return seconds < 1 ? 0 : known.reduce((sum, { amount }) => sum + amount, 0) / seconds;
  }
}
