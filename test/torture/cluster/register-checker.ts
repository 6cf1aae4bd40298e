/**
 * Checks that the history of one register is linearizable: there is an order of its operations in
 * which each saw what the one before it left, and no operation comes before one that had been
 * answered when it was sent.
 *
 * It goes through the history in time, with all states that the register may be in (after Lowe,
 * "Testing for linearizability", 2017). An operation is put into the order only when its answer
 * comes, together with those in progress that it needs. So the work depends on how many there are
 * at a time, and not on the length of the history.
 */

export interface RegisterOperation {
  readonly name: string;
  /** Places in the order of all requests and answers; Infinity: no answer came. */
  readonly sentAt: number;
  readonly answeredAt: number;
  /** What it found; null: nothing was there; undefined: it is not known. */
  readonly saw?: string | null | undefined;
  /** What it left, which no other operation writes; undefined: what was there. */
  readonly wrote?: string | undefined;
}

/** The register after some operations, with those of them that are still in progress. */
interface Possibility {
  readonly value: string | null;
  readonly done: ReadonlySet<number>;
}

/** What is wrong, in words; undefined: the history is linearizable. */
export function findStale(history: readonly RegisterOperation[]): string | undefined {
  const seen = new Set(history.map(({ saw }) => saw));
  // What got no answer and was seen by nobody may not have happened.
  const operations = history.filter(({ answeredAt, wrote }) => {
    return answeredAt !== Infinity || (wrote !== undefined && seen.has(wrote));
  });
  const moments = operations.flatMap(({ sentAt, answeredAt }, at) => [
    { time: sentAt, at, isAnswer: false },
    ...(answeredAt === Infinity ? [] : [{ time: answeredAt, at, isAnswer: true }]),
  ]);
  moments.sort((a, b) => a.time - b.time);
  const inProgress = new Set<number>();
  let possible: readonly Possibility[] = [{ value: null, done: new Set() }];
  for (const { at, isAnswer } of moments) {
    if (!isAnswer) {
      inProgress.add(at);
      continue;
    }
    const before = possible;
    possible = forget(at, reach(at, { operations, inProgress, from: possible }));
    inProgress.delete(at);
    const [first] = possible;
    if (first === undefined) return explain(operations[at], before);
    // Those without an answer are over when they must have happened.
    for (const each of first.done) {
      if (operations[each]?.answeredAt !== Infinity) continue;
      if (!possible.every(({ done }) => done.has(each))) continue;
      possible = forget(each, possible);
      inProgress.delete(each);
    }
  }
  return undefined;
}

interface Search {
  readonly operations: readonly RegisterOperation[];
  readonly inProgress: ReadonlySet<number>;
  readonly from: readonly Possibility[];
}

/** All possibilities in which the operation has happened. */
function reach(wanted: number, { operations, inProgress, from }: Search): readonly Possibility[] {
  const reached: Possibility[] = [];
  const known = new Set(from.map(keyOf));
  const open = [...from];
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { value, done } = next;
    if (done.has(wanted)) {
      reached.push(next);
      continue;
    }
    for (const at of inProgress) {
      const { saw, wrote } = operations[at] as RegisterOperation;
      if (done.has(at) || (saw !== undefined && saw !== value)) continue;
      const after = { value: wrote ?? value, done: new Set(done).add(at) };
      const key = keyOf(after);
      if (known.has(key)) continue;
      known.add(key);
      open.push(after);
    }
  }
  return reached;
}

/** The same without an operation that is over; those that are equal then are one. */
function forget(over: number, possible: readonly Possibility[]): readonly Possibility[] {
  const left = possible.map(({ value, done }): readonly [string, Possibility] => {
    const each = { value, done: new Set([...done].filter((at) => at !== over)) };
    return [keyOf(each), each];
  });
  return [...new Map(left).values()];
}

function keyOf({ value, done }: Possibility): string {
  return `${[...done].sort((a, b) => a - b).join()} ${value === null ? "" : `=${value}`}`;
}

function explain(operation: RegisterOperation | undefined, before: readonly Possibility[]): string {
  const values = new Set(before.map(({ value }) => value ?? "nothing"));
  const { name = "", saw, wrote, sentAt, answeredAt } = operation ?? {};
  const what = wrote === undefined ? `saw ${saw}` : `saw ${saw} and wrote ${wrote}`;
  return `${name} (${sentAt} to ${answeredAt}) ${what}; possible: ${[...values].join(", ")}`;
}
