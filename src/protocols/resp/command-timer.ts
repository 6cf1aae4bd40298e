/**
 * Measures the commands of one connection: the duration of each command for the statistics and the
 * slow log, and the latency from request to reply for the metrics. It reads the clock as rarely as
 * possible, by using the end of one command as the start of the next.
 */
import type { CommandSpec, RespClient, RespServer, ParsedCommand } from "./command.ts";
import type { RespRequest } from "./dispatch.ts";
import { recordCommandDuration, COMMANDS_PER_TIMING_SAMPLE } from "./run-command.ts";

export class CommandTimer {
  readonly #server: RespServer;
  /** The arrival time of the oldest unanswered request, in monotonic milliseconds. */
  #receivedAt = 0;
  /** The number of replies whose latency has not been reported yet. */
  #replies = 0;
  /** The last reading of the monotonic clock, or -1 if a command has run since then. */
  #lastReading = -1;
  /** The number of fast commands since the last timed command. */
  #untimed = 0;

  constructor(server: RespServer) {
    this.#server = server;
  }

  /** The time at which the last command ended, or -1 if it was not timed. */
  get lastReading(): number {
    return this.#lastReading;
  }

  /** Records that input has arrived while no command was waiting. */
  received(now: number): void {
    this.#receivedAt = this.#lastReading = now;
  }

  /** Returns the start time of a command, or undefined if the command is not sampled. */
  start(spec: CommandSpec | undefined): number | undefined {
    const isTimed = this.#isTimed(spec);
    const reading = this.#lastReading;
    this.#lastReading = -1;
    if (!isTimed) return undefined;
    return reading < 0 ? this.#server.clock.monotonic() : reading;
  }

  /** Records the duration of a command that has just finished. */
  stop(client: RespClient, request: RespRequest, startedAt: number): void {
    this.#lastReading = this.#server.clock.monotonic();
    // Unknown commands are not logged, because they may be mistyped passwords.
    if (isKnown(request)) recordCommandDuration(client, request, this.#lastReading - startedAt);
  }

  /**
   * Records the end of a wait. Time spent blocked does not add to the latency of later commands.
   */
  resume(wasBlocked: boolean): void {
    if (wasBlocked) this.#receivedAt = this.#server.clock.monotonic();
    this.#lastReading = -1;
  }

  /** Records that the connection pauses, so that its next command does not count that time. */
  pause(): void {
    this.#lastReading = -1;
  }

  countReply(): void {
    this.#replies++;
  }

  /** Reports the latency of the counted replies, after waiting for `settled` if it is given. */
  reportLatency(settled: Promise<void> | undefined): void {
    const { onAnswered, clock } = this.#server;
    const count = this.#replies;
    this.#replies = 0;
    if (onAnswered === undefined || count === 0) return;
    const since = this.#receivedAt;
    const report = (): void => onAnswered(clock.monotonic() - since, count);
    if (settled !== undefined) settled.then(report, report);
    else if (this.#lastReading < 0) report();
    else onAnswered(this.#lastReading - since, count);
  }

  /**
   * Whether to time the command. Fast commands are sampled, because reading the clock would take as
   * long as the command.
   */
  #isTimed(spec: CommandSpec | undefined): boolean {
    // The first command of a chunk is always timed, because its start time is already known.
    if (this.#lastReading === this.#receivedAt || spec?.flags.includes("fast") !== true)
      return true;
    this.#untimed = (this.#untimed + 1) % COMMANDS_PER_TIMING_SAMPLE;
    return this.#untimed === 0 || this.#server.clients.timesAll;
  }
}

function isKnown(request: RespRequest): request is RespRequest & ParsedCommand {
  return request.spec !== undefined;
}
