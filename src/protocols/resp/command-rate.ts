/**
 * Commands or bytes per second, over about the last second. It is updated when a client sends
 * something and when it is read, so it needs no timer.
 */

/** Shortest time that a rate is taken of. */
const SPAN_MS = 1000;

export class CommandRate {
  #since = 0;
  #before = 0;
  #perSecond = 0;

  /** `now`: monotonic ms; `commands`: all until now, fewer than before after a reset. */
  look(now: number, commands: number): void {
    const ms = now - this.#since;
    if (ms < SPAN_MS) return;
    this.#perSecond = Math.round((Math.max(0, commands - this.#before) * 1000) / ms);
    this.#since = now;
    this.#before = commands;
  }

  perSecond(now: number, commands: number): number {
    this.look(now, commands);
    return this.#perSecond;
  }
}
