/**
 * Keeps the calls of a sequence (common/call-sequence.ts) on a time-series database in order around
 * a statement that changes something, such as DELETE. The statement takes several steps, so it waits
 * for the sequence's earlier writes, and its later calls wait for the statement. That can take
 * minutes, so the client's other calls do not wait. See docs/design/call-order.md.
 */
import { machineClock, RealClock } from "../../ports/real-clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { CallGate, gatedIterator } from "../common/call-gate.ts";
import { isWritingQuery } from "../operations/series-operations.ts";
import { needsSlicedEncoding } from "../series/results/point-lines.ts";
import type { SeriesApi } from "../series/statements/series-api.ts";
import { abortableGatedRows, abortableWait } from "./abortable-wait.ts";
import { copyArguments } from "./copy-arguments.ts";
import { sequenceOfClient } from "./library-call-gate.ts";

/** Only a query with such a word is parsed to find out whether it changes something. */
const CHANGING_WORD = /\b(?:alter|create|delete|drop|into|run)\b/i;

type CallKind = "read" | "write" | "change";
type Call<Args extends readonly unknown[], T> = (...args: Args) => Promise<T>;
type Abortable = { readonly signal?: AbortSignal } | undefined;

/** The unfinished writes and changes of one sequence on one database. */
interface SequenceCalls {
  readonly sequence: string;
  readonly writes: Promise<unknown>[];
  unfinished: number;
  /** It exists from the first change on. */
  gate: CallGate | undefined;
}

export class SeriesCallOrder {
  /** By sequence and database. */
  readonly #sequences = new Map<string, SequenceCalls>();

  /** Returns the interface of a database whose calls keep their order. */
  wrap(api: SeriesApi, database: string): SeriesApi {
    const ordered = <Args extends readonly unknown[], T>(kind: CallKind, call: Call<Args, T>) => {
      return (...args: Args): Promise<T> => this.#start({ kind, database }, call, args);
    };
    const abortable = <Args extends readonly [string, Abortable?], T>(
      kind: CallKind,
      call: Call<Args, T>,
    ) => {
      return (...args: Args): Promise<T> => {
        const start = (given: Call<Args, T>) => this.#start({ kind, database }, given, args);
        const signal = args[1]?.signal;
        return signal ? abortableWait(signal, call, start) : start(call);
      };
    };
    const { keys, rules } = api;
    return {
      write: ordered("write", api.write),
      query: (text, ...rest) => {
        const isChange = CHANGING_WORD.test(text) && isWritingQuery(text, rest[0]?.params);
        return abortable(isChange ? "change" : "read", api.query)(text, ...rest);
      },
      rows: <Row>(...args: Parameters<SeriesApi["rows"]>) => {
        const gate = this.#gateOf(database);
        if (gate === undefined) return api.rows<Row>(...args);
        const copied = copyArguments(args);
        const open = () => api.rows<Row>(...copied);
        const signal = args[1]?.signal;
        return signal ? abortableGatedRows(gate, signal, open) : gatedIterator(gate, open);
      },
      stream: (...args) => ordered("read", api.stream)(...args),
      promql: abortable("read", api.promql),
      promqlRange: abortable("read", api.promqlRange),
      createDatabase: ordered("change", api.createDatabase),
      keys: {
        create: ordered("change", keys.create),
        list: ordered("read", keys.list),
        revoke: ordered("change", keys.revoke),
      },
      rules: {
        set: ordered("change", rules.set),
        load: ordered("change", rules.load),
        remove: ordered("change", rules.remove),
        list: ordered("read", rules.list),
        alerts: ordered("read", rules.alerts),
      },
    };
  }

  /**
   * Returns a promise if close() must wait, for the waiting calls or the changes of its own sequence.
   * It resolves after `timeoutMs` at the latest.
   */
  drained(timeoutMs: number): Promise<unknown> | undefined {
    const own = sequenceOfClient("");
    const ends = [...this.#sequences.values()].flatMap(({ gate, sequence }) => {
      const isAwaited = gate !== undefined && (gate.hasWaitingCalls || sequence === own);
      return isAwaited ? [gate.pass(async () => {})] : [];
    });
    if (ends.length === 0) return undefined;
    return awaitWithTimeout(new RealClock(), timeoutMs, Promise.all(ends));
  }

  #gateOf(database: string): CallGate | undefined {
    if (this.#sequences.size === 0) return undefined;
    return this.#sequences.get(`${sequenceOfClient("")}\0${database}`)?.gate;
  }

  #start<Args extends readonly unknown[], T>(
    { kind, database }: { readonly kind: CallKind; readonly database: string },
    call: Call<Args, T>,
    args: Args,
  ): Promise<T> {
    if (kind === "read") return passGate(this.#gateOf(database), call, args);
    const sequence = sequenceOfClient("");
    const key = `${sequence}\0${database}`;
    const calls = this.#sequences.get(key) ?? {
      sequence,
      writes: [],
      unfinished: 0,
      gate: undefined,
    };
    const result =
      kind === "write" ? startWrite(calls, call, args) : startChange(calls, call, args);
    if (calls.unfinished++ === 0) this.#sequences.set(key, calls);
    // The caller gets the derived promise, so that a rejection that it ignores is still reported.
    return result.finally(() => {
      if (--calls.unfinished === 0) this.#sequences.delete(key);
    });
  }
}

function passGate<Args extends readonly unknown[], T>(
  gate: CallGate | undefined,
  call: Call<Args, T>,
  args: Args,
): Promise<T> {
  if (gate === undefined || gate.isOpen) return call(...args);
  const copied = copyArguments(args);
  return gate.pass(() => call(...copied));
}

/** Writes do not wait for each other, so they still share their fsyncs. */
function startWrite<Args extends readonly unknown[], T>(
  { gate, writes }: SequenceCalls,
  call: Call<Args, T>,
  args: Args,
): Promise<T> {
  const given = gate === undefined || gate.isOpen ? args : copyWriteArguments(args);
  const result = gate?.pass(() => call(...given)) ?? call(...given);
  writes.push(result);
  return result;
}

/**
 * Copying many points would hold the thread. A write that does not wait also copies only their array
 * (encodeLineProtocol()).
 */
function copyWriteArguments<Args extends readonly unknown[]>(args: Args): Args {
  const [input, ...rest] = args;
  if (!Array.isArray(input) || !needsSlicedEncoding(input)) return copyArguments(args);
  return [[...input], ...copyArguments(rest)] as readonly unknown[] as Args;
}

function startChange<Args extends readonly unknown[], T>(
  calls: SequenceCalls,
  call: Call<Args, T>,
  args: Args,
): Promise<T> {
  const gate = (calls.gate ??= new CallGate(machineClock));
  const earlier = calls.writes.splice(0);
  const given = earlier.length === 0 && gate.isOpen ? args : copyArguments(args);
  return gate.pass(() => {
    const start = (): Promise<T> => call(...given);
    const result = earlier.length === 0 ? start() : Promise.allSettled(earlier).then(start);
    gate.hold(result);
    return result;
  });
}
