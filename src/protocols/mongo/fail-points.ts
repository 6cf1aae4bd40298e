/**
 * Injects failures into commands, for the test suites of drivers. The fail points are:
 *
 *   failCommand                      fails the listed commands
 *   failGetMoreAfterCursorCheckout   fails getMore as if its cursor had failed
 *   maxTimeAlwaysTimeOut             times out commands that have maxTimeMS
 *   onPrimaryTransactionalWrite      closes the connection before or after a retryable write
 */
import type { CronosError } from "../../base/errors.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { toChangeStreamError } from "./request/failure.ts";
import { FieldReader, bsonToNumber } from "./request/fields.ts";

const cursorPoint = "failGetMoreAfterCursorCheckout";
const writePoint = "onPrimaryTransactionalWrite";
const timePoint = "maxTimeAlwaysTimeOut";
const names: ReadonlySet<string> = new Set(["failCommand", cursorPoint, writePoint, timePoint]);
const BLOCK_MS_MAX = 600_000;

/** The failure to inject into a command. */
export interface InjectedFailure {
  /** A delay to await before the command runs or fails. */
  readonly delay: Promise<void> | undefined;
  readonly closesConnection: boolean;
  /** Whether to close the connection after the command has run. */
  readonly closesAfterwards?: boolean;
  /** The error to throw instead of running the command, if any. */
  readonly error: CronosError | undefined;
  /** A write concern error to add to the reply after the command has run. */
  readonly writeConcernError: BsonDocument | undefined;
  /** The error labels for `writeConcernError`. By default they follow from its code. */
  readonly labels?: BsonArray | undefined;
}

/** A retryable write command. */
export interface RetryableWriteSummary {
  /** An identifier that is the same for all attempts of the write. */
  readonly name: string;
  readonly statements: number;
}

interface Point {
  /**
   * The last retryable write that reached this fail point, with the number of its statements that
   * were applied. They cannot fail on a retry.
   */
  passed?: RetryableWriteSummary;
  /** The number of failures left to inject. */
  times: number;
  /** The number of matching commands to let through before the first failure. */
  skip: number;
  readonly data: FieldReader;
  readonly commands: ReadonlySet<BsonValue>;
  readonly appName: string | undefined;
  readonly isOfCursors: boolean;
}

export class FailPointRegistry {
  readonly #clock: Clock;
  readonly #points = new Map<string, Point>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sets or clears a fail point. `mode` is "off", "alwaysOn", {times: n} or {skip: n}. */
  configure(name: string, mode: BsonValue | undefined, data: BsonDocument | undefined): void {
    const isCursorFailPoint = name === cursorPoint;
    if (!names.has(name)) {
      throw mqlError("BadValue", `Fail point ${name} does not exist`);
    }
    this.#points.delete(name);
    if (mode === "off") return;
    const document = data ?? new Map<string, BsonValue>();
    const fields = FieldReader.of("configureFailPoint.data", document);
    const counts = isDocument(mode) ? mode : new Map<string, BsonValue>();
    this.#points.set(name, {
      times: bsonToNumber(counts.get("times")) ?? Number.POSITIVE_INFINITY,
      skip: bsonToNumber(counts.get("skip")) ?? 0,
      data: fields,
      commands: new Set(isCursorFailPoint ? ["getMore"] : (fields.array("failCommands") ?? [])),
      appName: fields.text("appName"),
      isOfCursors: isCursorFailPoint,
    });
  }

  /**
   * Returns the failure to inject into this command, if any, and counts it against its fail point.
   */
  failureOf(
    command: string,
    appName: string | undefined,
    write?: RetryableWriteSummary,
  ): InjectedFailure | undefined {
    const writeFailPoint = this.#points.get(writePoint);
    const cut = write && writeFailPoint && failureOfWrite(writeFailPoint, write);
    if (cut !== undefined) return cut;
    for (const point of this.#points.values()) {
      const failure = this.#failure(point, command, appName);
      if (failure !== undefined) return failure;
    }
    return undefined;
  }

  /** Whether commands that have maxTimeMS must time out. */
  get forcesTimeouts(): boolean {
    return this.#points.has(timePoint);
  }

  #failure(
    point: Point,
    command: string,
    appName: string | undefined,
  ): InjectedFailure | undefined {
    if (!point.commands.has(command)) return undefined;
    if (point.appName !== undefined && point.appName !== appName) return undefined;
    if (point.skip > 0) {
      point.skip--;
      return undefined;
    }
    if (point.times <= 0) return undefined;
    point.times--;
    const { data, isOfCursors } = point;
    const error = errorOf(data);
    const ms = data.flag("blockConnection") === true ? (data.count("blockTimeMS") ?? 0) : 0;
    return {
      delay: ms > 0 ? sleep(this.#clock, Math.min(ms, BLOCK_MS_MAX)) : undefined,
      closesConnection: data.flag("closeConnection") === true,
      error: error !== undefined && isOfCursors ? toChangeStreamError(error) : error,
      writeConcernError: data.document("writeConcernError"),
      labels: data.array("errorLabels"),
    };
  }
}

/**
 * As in MongoDB, the fail point is evaluated once for each statement that has not been applied yet.
 */
function failureOfWrite(
  point: Point,
  { name, statements }: RetryableWriteSummary,
): InjectedFailure | undefined {
  const known = point.passed?.name === name ? point.passed.statements : 0;
  const skipped = Math.min(point.skip, statements - known);
  point.skip -= skipped;
  point.passed = { name, statements: known + skipped };
  if (known + skipped === statements || point.times <= 0) return undefined;
  point.times--;
  const isDone = point.data.count("failBeforeCommitExceptionCode") === undefined;
  if (isDone) point.passed = { name, statements: known + skipped + 1 };
  return {
    delay: undefined,
    closesConnection: !isDone,
    closesAfterwards: isDone,
    error: undefined,
    writeConcernError: undefined,
  };
}

function errorOf(data: FieldReader): CronosError | undefined {
  const code = data.count("errorCode");
  if (code === undefined) return undefined;
  const errorLabels = data.array("errorLabels");
  const details = errorLabels === undefined ? {} : { errorLabels };
  return mqlError(code, "Failing command via 'failCommand' failpoint", { details });
}
