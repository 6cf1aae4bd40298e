/**
 * Clients write, overwrite, delete and read points while processes are killed, paused and isolated
 * and the number of shards changes. Each client has its own series and tracks the possible states
 * of each point. There is only one state unless a request for the point has failed.
 *
 * Every read must return each point once, in a possible state. In the end, the shards must store
 * exactly the points that reads return.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { isCronosError } from "../../src/base/errors.ts";
import { repeatToDirectWriteSize, SeriesShards, sum } from "../support/sharded-series.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

const SHARDS = 3;
const HOSTS = 5;
/** The timestamps of the points, which span two storage windows. */
const seconds = [10, 20, 30, 700_000, 700_010];
/** A point's state consists of the values of its fields a and b. */
const NONE = "- -";

class Client {
  readonly counts = { reads: 0, writes: 0, failures: 0 };
  /** The possible states of each point, keyed by "host second". */
  readonly #states = new Map<string, Set<string>>();
  readonly #series: SeriesShards;
  readonly #name: string;
  #value = 0;

  constructor(series: SeriesShards, name: string) {
    this.#series = series;
    this.#name = name;
    for (let host = 0; host < HOSTS; host++) {
      for (const second of seconds) this.#states.set(`h${host} ${second}`, new Set([NONE]));
    }
  }

  async step(): Promise<void> {
    const kind = this.#series.all.random.below(10);
    if (kind < 6) await this.#write();
    else if (kind < 7) await this.#delete();
    else await this.read();
  }

  /** Reads and checks all points. Returns their number, or undefined if the query failed. */
  async read(): Promise<number | undefined> {
    const rows = await this.#query(`SELECT a, b FROM ${this.#name} GROUP BY host`);
    if (rows === undefined) return undefined;
    const found = new Map(
      rows
        .map((row) => row.split(" "))
        .map(([host, second, a, b]) => [`${host} ${second}`, `${a} ${b}`]),
    );
    assert.equal(found.size, rows.length, "A point is doubled");
    for (const [point, states] of this.#states) {
      const state = found.get(point) ?? NONE;
      assert.ok(states.has(state), `${this.#name} ${point} is ${state}, not ${[...states]}`);
    }
    this.counts.reads++;
    return rows.length;
  }

  async #write(): Promise<void> {
    const { random } = this.#series.all;
    const value = ++this.#value;
    const field = random.below(2);
    const points = [...this.#states.keys()].filter((_, at) => at === 0 || random.below(3) === 0);
    const lines = points.map((point) => {
      return `${this.#name},host=${point.replace(" ", ` ${"ab"[field]}=${value} `)}`;
    });
    const body =
      random.below(3) === 0 ? lines.join("\n") : repeatToDirectWriteSize(lines.join("\n"));
    const report = await this.#ask(() => this.#series.post(body));
    assert.equal(report?.message, undefined);
    if (report !== undefined) this.counts.writes++;
    this.#note(report !== undefined, (point, state) => {
      return points.includes(point) ? state.split(" ").with(field, `${value}`).join(" ") : state;
    });
  }

  async #delete(): Promise<void> {
    const { random } = this.#series.all;
    const host = `h${random.below(HOSTS)}`;
    const second = seconds[random.below(seconds.length)];
    const least = this.#value - random.below(8);
    const ways: readonly (readonly [string, (point: string, state: string) => boolean])[] = [
      [`DELETE FROM % WHERE time = ${second}s`, (point) => point.endsWith(` ${second}`)],
      [`DELETE FROM % WHERE a < ${least}`, (_, state) => Number.parseInt(state) < least],
      [`DROP SERIES FROM % WHERE host = '${host}'`, (point) => point.startsWith(host)],
    ];
    const [text, isGone] = must(ways[random.below(ways.length)]);
    const rows = await this.#query(text.replace("%", this.#name));
    this.#note(rows !== undefined, (point, state) => (isGone(point, state) ? NONE : state));
  }

  #note(isDone: boolean, change: (point: string, state: string) => string): void {
    for (const [point, states] of this.#states) {
      const changed = Array.from(states, (state) => change(point, state));
      this.#states.set(point, new Set(isDone ? changed : [...states, ...changed]));
    }
  }

  async #query(text: string): Promise<string[] | undefined> {
    const rows = await this.#ask(() => this.#series.query(text));
    const error = rows?.find((row) => row.startsWith("error"));
    if (error === undefined) return rows;
    // A field that has never been written is interpreted as a tag.
    if (text.includes("a < ") && error.includes("invalid tag comparison")) return [];
    const isPartial = !text.startsWith("SELECT") && error.includes("applied only in part");
    if (!isPartial) assert.match(error, /does not (answer|respond)|is not running|restarted/, text);
    await this.#failed();
    return undefined;
  }

  /** Runs a request. Returns undefined if it failed or its process died. */
  async #ask<T>(request: () => Promise<T>): Promise<T | undefined> {
    const { processes: lives } = this.#series.all;
    const [life] = lives;
    if (life?.engine === undefined) return undefined;
    const outcome: { answer?: T; error?: unknown } = {};
    request().then(
      (answer) => (outcome.answer = answer),
      (error: unknown) => (outcome.error = error),
    );
    while (Object.keys(outcome).length === 0 && lives[0] === life) await this.pause(2);
    if (lives[0] === life && "answer" in outcome) return outcome.answer;
    if (lives[0] === life && !isCronosError(outcome.error, "UNAVAILABLE")) throw outcome.error;
    await this.#failed();
    return undefined;
  }

  /** Waits after a failure, because a paused process can still apply the failed request. */
  #failed(): Promise<void> {
    this.counts.failures++;
    return this.pause(120);
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#series.all.time.after(ms, resolve));
  }
}

async function disturb({ all }: SeriesShards): Promise<void> {
  const { random, time } = all;
  const shard = random.below(SHARDS);
  const kind = random.below(6);
  if (kind <= 1) {
    all.kill(shard, kind === 0 ? "power loss" : "kill");
    await time.advance(random.below(20));
    await all.until(all.open(shard));
  } else if (kind === 2) all.processes[shard]?.host.cut();
  else if (kind === 3) {
    all.processes[shard]?.clock.pause();
    await time.advance(random.below(60));
    all.processes[shard]?.clock.resume();
  } else
    all
      .engine(shard)
      .seriesModels.storage.seal()
      .catch(() => {});
}

/** Injects faults until the points are distributed over `count` shards, and a while longer. */
async function spreadAmidFaults(series: SeriesShards, count: number): Promise<void> {
  const { all } = series;
  let asked: object | undefined;
  for (let left = rounds(4, 10); left > 0; left--) {
    if (asked !== all.processes[0]) void all.shards(0).spreadOver(count);
    asked = all.processes[0];
    await all.time.advance(all.random.below(200));
    await disturb(series);
  }
  await all.spreadOver(count);
  await all.time.advance(200);
}

for (const seed of seeds(1, 100)) {
  test(`points on several shards are neither lost, doubled nor stale, seed ${seed}`, (t) => {
    return reportSeedOnFailure(seed, async () => {
      const series = await SeriesShards.start(t, { count: SHARDS, spread: 1, seed, delayMsMax: 3 });
      const clients = ["m", "n", "o"].map((name) => new Client(series, name));
      const run = { isOver: false };
      const working = Promise.all(
        clients.map(async (client) => {
          while (!run.isOver) await client.step().then(() => client.pause(10));
        }),
      );
      working.catch(() => {});
      await series.all.time.advance(200);
      for (const count of [3, 2, 1, 3]) await spreadAmidFaults(series, count);
      run.isOver = true;
      await series.all.until(working);
      const read = await series.all.until(Promise.all(clients.map((client) => client.read())));
      assert.equal(sum(await series.stored()), sum(read.map((count) => must(count))));
      for (const { counts } of clients)
        assert.ok(counts.reads > 3 && counts.writes > 10, JSON.stringify(counts));
    });
  });
}
