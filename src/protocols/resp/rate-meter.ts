/**
 * Measures commands or bytes per second, over about the last second. The rate is updated when a
 * client sends data and when the rate is read, so no timer is needed.
 */

/** The minimum interval over which a rate is measured. */
const SPAN_MS = 1000;

export class RateMeter {
  #since = 0;
  #before = 0;
  #perSecond = 0;

  /**
   * Updates the rate if an interval has passed. `now` is in monotonic milliseconds. `commands` is
   * the running total, which decreases when the statistics are reset.
   */
  update(now: number, commands: number): void {
    const ms = now - this.#since;
    if (ms < SPAN_MS) return;
    this.#perSecond = Math.round((Math.max(0, commands - this.#before) * 1000) / ms);
    this.#since = now;
    this.#before = commands;
  }

  perSecond(now: number, commands: number): number {
    this.update(now, commands);
    return this.#perSecond;
  }
}
