import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { markOutage, runTransaction } from "./run-transaction.ts";
import type { ConnectionProvider, TransactionConnection } from "./run-transaction.ts";

/** The fate of one commit: "lost" drops the response, and "gone" drops the request. */
type Fate = "done" | "conflict" | "lost" | "gone" | "refused";

/** An in-memory server that counts the applied commits. */
function serverWith(fates: Fate[]): {
  readonly lane: ConnectionProvider<string[]>;
  readonly done: string[][];
} {
  const done: string[][] = [];
  const tokens = new Set<string>();
  const conflict = new CronosError("CONFLICT", "Another transaction has changed it");
  const connection = (): TransactionConnection<string[]> => {
    let written: string[] | undefined;
    let isLost = false;
    return {
      get isLost() {
        return isLost;
      },
      lend: () => ({ lent: (written = []), allDone: async () => {}, end: () => {} }),
      begin: async () => {},
      rollback: async () => {
        written = undefined;
        return !isLost;
      },
      commit: async (token) => {
        if (written === undefined) {
          if (tokens.has(token)) return;
          throw conflict;
        }
        const fate = fates.shift() ?? "done";
        if (fate === "conflict") throw conflict;
        if (fate === "refused") throw new CronosError("ALREADY_EXISTS", "There is one already");
        if (fate !== "gone") {
          done.push(written);
          tokens.add(token);
        }
        isLost = fate !== "done";
        if (isLost) throw new Error("Connection is closed");
      },
    };
  };
  let current = connection();
  const connected = async (): Promise<TransactionConnection<string[]>> => {
    if (current.isLost) current = connection();
    return current;
  };
  return { lane: { connected }, done };
}

const cases: readonly (readonly [fates: Fate[], runs: number])[] = [
  [["done"], 1],
  [["conflict", "conflict"], 3],
  [["lost"], 1],
  [["gone", "lost"], 2],
  [["gone", "conflict", "gone"], 4],
];

for (const [fates, runsExpected] of cases) {
  test(`runTransaction() commits exactly once when commits are ${fates.join(", ")}`, async () => {
    const { lane, done } = serverWith([...fates]);
    let runs = 0;
    const write = async (tx: string[]): Promise<number> => {
      tx.push("a");
      return ++runs;
    };
    assert.equal(await runTransaction(lane, write, {}), runsExpected);
    assert.deepEqual(done, [["a"]]);
  });
}

test("runTransaction() throws the server's error without retrying", async () => {
  const { lane, done } = serverWith(["refused"]);
  await assert.rejects(
    runTransaction(lane, async () => {}, {}),
    { code: "ALREADY_EXISTS" },
  );
  assert.deepEqual(done, []);
});

test("runTransaction() waits for an unreachable server without using up tries", async () => {
  const { lane, done } = serverWith([]);
  let away = 5;
  const connected = async (): Promise<TransactionConnection<string[]>> => {
    if (away-- > 0) throw new Error("connect ECONNREFUSED");
    return lane.connected();
  };
  await runTransaction({ connected }, async (tx) => void tx.push("a"), { tries: 1 });
  assert.deepEqual(done, [["a"]]);
  const refused = async (): Promise<never> => {
    throw new Error("WRONGPASS invalid username-password pair or user is disabled.");
  };
  await assert.rejects(
    runTransaction({ connected: refused }, async () => {}, {}),
    /WRONGPASS/,
  );
});

test("runTransaction() gives up on a server that is unreachable for longer than retryMs", async () => {
  let attempts = 0;
  const connected = async (): Promise<never> => {
    attempts++;
    throw new Error("connect ECONNREFUSED");
  };
  const run = (retryMs: number) => runTransaction({ connected }, async () => {}, { retryMs });
  await assert.rejects(run(0), /ECONNREFUSED/);
  assert.equal(attempts, 1);
  for (const wrong of [-1, Number.NaN]) await assert.rejects(run(wrong), /retryMs must be 0 or/);
});

test("runTransaction() retries when a RESP server is not the leader", async () => {
  const { lane, done } = serverWith([]);
  let runs = 0;
  await runTransaction(
    lane,
    async (tx) => {
      if (++runs < 3) throw new Error("TRYAGAIN This node does not lead the database now");
      tx.push("a");
    },
    {},
  );
  assert.deepEqual([runs, done], [3, [["a"]]]);
});

for (const [retryMs, queryMs] of [
  [0, 30_000],
  [60_000, 60_000],
] as const) {
  test(`runTransaction() asks a frozen server about a commit for ${queryMs} ms`, async () => {
    const { lane } = serverWith(["lost"]);
    const clock = new SimulatedClock();
    let isFrozen = false;
    const connected = async (): Promise<TransactionConnection<string[]>> => {
      if (!isFrozen) return lane.connected();
      await new Promise<void>((resolve) => clock.after(10_000, resolve));
      throw new Error("Server a:1 did not accept a connection in time");
    };
    let failure: unknown;
    const freeze = async (): Promise<void> => void (isFrozen = true);
    runTransaction({ connected, clock }, freeze, { retryMs }).catch((error) => (failure = error));
    await clock.advance(queryMs - 1);
    assert.equal(typeof failure, "undefined");
    await clock.advance(11_000);
    assert.ok(isCronosError(failure, "UNAVAILABLE"));
    assert.match(failure.message, /outcome is not known: .*Server a:1 .*COMMIT TOKEN \w{32}/);
    assert.equal(failure.details["outcome"], "unknown");
  });
}

test("runTransaction() begins again if a shard's process exits while it begins", async () => {
  const { lane, done } = serverWith([]);
  const failures = [new CronosError("CONFLICT", "It has ended"), new Error("NOT_COMMITTED x")];
  (await lane.connected()).begin = async () => {
    if (failures.length > 0) throw failures.shift();
  };
  await runTransaction(lane, async (tx) => tx.push("a"), { tries: 1 });
  assert.deepEqual(done, [["a"]]);
});

for (const denial of [
  new CronosError("UNAUTHENTICATED", "Invalid credentials"),
  new Error("WRONGPASS invalid username-password pair"),
]) {
  test(`runTransaction() stops asking about a commit after "${denial.message}"`, async () => {
    const { lane } = serverWith(["lost"]);
    const clock = new SimulatedClock();
    let isRevoked = false;
    const connected = () => (isRevoked ? Promise.reject(denial) : lane.connected());
    let failure: unknown;
    const revoke = async (): Promise<void> => void (isRevoked = true);
    runTransaction({ connected, clock }, revoke, {}).catch((error) => (failure = error));
    await clock.advance(1_000);
    assert.ok(isCronosError(failure));
    assert.deepEqual([failure.cause, failure.details["outcome"]], [denial, "unknown"]);
  });
}

const down = new CronosError("UNAVAILABLE", "The process of shard 0 is down");

for (const [downMs, options, isApplied] of [
  [25_000, { tries: 2 }, true],
  [35_000, {}, false],
  [2_500, { retryMs: 1_000 }, false],
  [1, { tries: 1 }, false],
] as const) {
  test(`runTransaction() ${isApplied ? "outlasts" : "fails in"} an outage of ${downMs} ms with ${JSON.stringify(options)}`, async () => {
    const { lane, done } = serverWith(["conflict"]);
    const clock = new SimulatedClock();
    const since = clock.monotonic();
    const read = async (): Promise<void> => {
      if (clock.monotonic() - since < downMs) throw markOutage(down);
    };
    const ended = runTransaction({ ...lane, clock }, read, options);
    const checked = isApplied ? ended : assert.rejects(ended, { message: down.message });
    for (let second = 0; second < 40; second++) await clock.advance(1_000);
    await checked;
    assert.equal(done.length, Number(isApplied));
  });
}

test("runTransaction() rethrows an UNAVAILABLE of the function's own", async () => {
  const failed = runTransaction(serverWith([]).lane, () => Promise.reject(down), {});
  await assert.rejects(failed, (error) => error === down);
});

for (const [attemptMs, pausing] of [
  [9000, 4],
  [11_000, 1],
] as const) {
  test(`of conflicting attempts that take ${attemptMs} ms, ${pausing} let others write`, async (t) => {
    const clock = new SimulatedClock();
    const connection = await serverWith(Array<Fate>(5).fill("conflict")).lane.connected();
    const lend = t.mock.method(connection, "lend");
    const work = () => new Promise<void>((resolve) => clock.after(attemptMs, resolve));
    const running = runTransaction({ clock, connected: async () => connection }, work, {});
    await clock.advance(100_000);
    await running;
    assert.deepEqual(
      lend.mock.calls.map((call) => call.arguments[1]),
      Array.from({ length: 6 }, (_, n) => (n < pausing ? "open" : "protected")),
    );
  });
}
