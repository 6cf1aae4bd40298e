/**
 * Checks that the history of one register is linearizable: its operations can be ordered so that
 * each sees the value left by the previous one, and none precedes an operation that had completed
 * before it was sent.
 *
 * The checker walks the history in time order and tracks all possible states of the register (Lowe,
 * "Testing for linearizability", 2017). An operation is linearized only when its reply arrives,
 * together with the concurrent operations that it depends on. The cost of each step therefore
 * depends on the concurrency and not on the length of the history.
 */

export interface RegisterOperation {
  readonly name: string;
  /** The logical times of the request and its reply. The reply time is Infinity if it was lost. */
  readonly sentAt: number;
  readonly answeredAt: number;
  /** The value read, null if the register was empty, or undefined if it is not known. */
  readonly saw?: string | null | undefined;
  /** The unique value written, or undefined for a read. */
  readonly wrote?: string | undefined;
}

/** A possible state: the register's value and the in-progress operations already linearized. */
interface Possibility {
  readonly value: string | null;
  readonly done: ReadonlySet<number>;
}

/** Describes the first violation, or returns undefined if the history is linearizable. */
export function findLinearizabilityViolation(
  history: readonly RegisterOperation[],
): string | undefined {
  const seen = new Set(history.map(({ saw }) => saw));
  // Drop operations without a reply whose value was never read, as they may not have happened.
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
    // An operation without a reply is complete once every possible state includes it.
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

/** Returns all reachable states in which the operation `wanted` has been linearized. */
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

/** Removes a completed operation from all states, and merges states that become equal. */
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
