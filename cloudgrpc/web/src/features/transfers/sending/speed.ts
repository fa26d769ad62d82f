/** Upload speed, as a moving average over the last few seconds. */

const WINDOW_MS = 10_000;
const BUCKET_MS = 500;

export class Speed {
  /** Half-second buckets, each with its start time and total amount. */
  private steps: { at: number; amount: number }[] = [];

  add(amount: number, now = Date.now()): void {
    const last = this.steps.at(-1);
    if (last && now - last.at < BUCKET_MS) last.amount += amount;
    else this.steps.push({ at: now, amount });
    while (this.steps.length && now - this.steps[0].at > WINDOW_MS) this.steps.shift();
  }

  /** Return the rate per second, or 0 until there's enough data. */
  perSecond(now = Date.now()): number {
    const known = this.steps.filter(({ at }) => now - at <= WINDOW_MS);
    const seconds = known.length ? (now - known[0].at) / 1000 : 0;
    return seconds < 1 ? 0 : known.reduce((sum, { amount }) => sum + amount, 0) / seconds;
  }
}
