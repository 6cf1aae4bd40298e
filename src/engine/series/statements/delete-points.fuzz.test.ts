/**
 * Runs deletes over many windows beside writes, seals and merges, restarts the shards, and compares
 * the points and the index with a model. The concurrent writes do not match the delete's condition,
 * so they must all survive, even in series that the delete empties.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../../test/support/torture.ts";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { nextTick } from "../../../../test/support/test-shard.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";

const WEEK_S = 7 * 86_400;
const WINDOWS = 12;
const HOSTS = 400;

interface Point {
  readonly name: string;
  readonly host: number;
  readonly second: number;
  readonly value: number;
}

const seriesOf = ({ name, host }: Point): string => `${name},h=${host}`;

class DeleteModel {
  readonly #points = new Map<string, Point>();
  readonly #series: SeriesShards;
  readonly #random: SeededRandom;

  constructor(series: SeriesShards, seed: number) {
    this.#series = series;
    this.#random = new SeededRandom(seed);
  }

  #second(): number {
    return this.#random.below(WINDOWS) * WEEK_S + this.#random.below(3);
  }

  #newPoints(count: number): Point[] {
    return Array.from({ length: count }, () => {
      // One series gets more blocks than a scan reads.
      const host = this.#random.below(8) === 0 ? 7 : this.#random.below(HOSTS);
      return { name: `m${host % 3}`, host, second: this.#second(), value: this.#random.below(4) };
    });
  }

  async #write(points: readonly Point[]): Promise<void> {
    for (const point of points) this.#points.set(`${seriesOf(point)} ${point.second}`, point);
    const lines = points.map((point) => `${seriesOf(point)} v=${point.value} ${point.second}`);
    if (lines.length > 0) await this.#series.post(lines.join("\n"));
  }

  async #maintain(): Promise<void> {
    const { all } = this.#series;
    const { storage } = all.engine(this.#random.below(all.storages.length)).seriesModels;
    await (this.#random.below(3) === 0 ? storage.merge() : storage.seal());
  }

  async round(): Promise<void> {
    const { all } = this.#series;
    for (let i = 0; i < 6; i++)
      await all.until(this.#write(this.#newPoints(100)).then(() => this.#maintain()));
    await all.until(this.#write(this.#newPoints(50)));
    const [second, least] = [this.#second(), 1 + this.#random.below(3)];
    const [condition, matches] =
      [
        [`time <= ${second}s`, (point: Point) => point.second <= second] as const,
        [`time > ${second}s`, (point: Point) => point.second > second] as const,
        [`v < ${least}`, (point: Point) => point.value < least] as const,
      ][this.#random.below(3)] ?? assert.fail();
    await this.#assertSeries(`WHERE time >= ${second}s`, (point) => point.second >= second);
    for (const [key, point] of this.#points) if (matches(point)) this.#points.delete(key);
    const state = { isDeleting: true };
    const beside = async (work: () => Promise<void>): Promise<void> => {
      for (let i = 0; i < 200 && state.isDeleting; i++) await work().then(nextTick);
    };
    const [errors] = await all.until(
      Promise.all([
        this.#series.query(`DELETE WHERE ${condition}`).finally(() => (state.isDeleting = false)),
        beside(() => this.#write(this.#newPoints(6).filter((point) => !matches(point)))),
        beside(() => this.#maintain()),
      ]),
    );
    assert.deepEqual(errors, []);
    if (this.#random.below(3) === 0) await all.restart(this.#random.below(all.storages.length));
    await this.#assertSeries("", () => true);
    const expected = Array.from(
      this.#points.values(),
      (it) => `${it.second} ${it.host} ${it.value}`,
    );
    assert.deepEqual((await this.#series.ask("SELECT h, v FROM /m/")).sort(), expected.sort());
  }

  async #assertSeries(where: string, matches: (point: Point) => boolean): Promise<void> {
    const expected = new Set([...this.#points.values()].filter(matches).map(seriesOf));
    assert.deepEqual((await this.#series.ask(`SHOW SERIES ${where}`)).sort(), [...expected].sort());
  }
}

for (const count of [1, 2]) {
  for (const seed of seeds(1)) {
    test(`DELETE beside writes agrees with a model on ${count} shards, seed ${seed}`, async (t) => {
      const model = new DeleteModel(await SeriesShards.start(t, { count }), seed);
      for (let round = 0; round < 6; round++) await model.round();
    });
  }
}
