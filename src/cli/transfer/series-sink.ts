/**
 * Writes rows as points of one measurement, after series-plan.ts has examined all of them. Points
 * with the same time and tags are the same point, so an import can be run again.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { CountedPart } from "./checkpoint.ts";
import type { CountConversion } from "./conversions.ts";
import { escapedMeasurement } from "./line-protocol.ts";
import { OneAhead } from "./one-ahead.ts";
import { pointOf } from "./point-format.ts";
import type { FieldType, PointLayout } from "./point-format.ts";
import { PointSink } from "./point-sink.ts";
import type { SeriesImport } from "./series-plan.ts";
import { databases, fieldTypes, quotedName, tagKeys, valuesOf } from "./series-schema.ts";
import type { MeasurementPlace } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { SourceRow } from "./source-rows.ts";

const LINES_MAX = 20_000;
const CHARACTERS_MAX = 4 * 1024 * 1024;

/** The tags and fields that a measurement has. */
export async function storedTypes(
  link: ServerLink,
  place: MeasurementPlace,
): Promise<Map<string, FieldType>> {
  const tags = (await tagKeys(link, place)).map((name) => [name, "tag"] as const);
  return new Map<string, FieldType>([...tags, ...(await fieldTypes(link, place))]);
}

export class SeriesSink {
  readonly #job: SeriesImport;
  readonly #layout: PointLayout;
  readonly #count: CountConversion;
  readonly #ahead = new OneAhead();
  readonly #part: CountedPart;
  #batch: { readonly text: string; readonly line: number }[] = [];
  #characters = 0;
  /** In a dry run: the server would drop points before this time. */
  #oldest: bigint | undefined;

  constructor(job: SeriesImport, layout: PointLayout, count: CountConversion) {
    this.#job = job;
    this.#layout = layout;
    this.#count = count;
    this.#part = new CountedPart(job.tally.checkpoint, "rows");
  }

  async begin(): Promise<void> {
    const { link, target } = this.#job;
    const name = quotedName(target.database);
    const exists = (await databases(link)).includes(target.database);
    if (exists && target.isDryRun) {
      const policies = await valuesOf(link, `SHOW RETENTION POLICIES ON ${name}`);
      const duration = policies.find((policy) => policy[4] === "true")?.[1] ?? "";
      const [, hours = 0, minutes = 0, seconds = 0] = /^(\d+)h(\d+)m(\d+)s$/.exec(duration) ?? [];
      const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
      if (ms > 0) this.#oldest = BigInt(Date.now() - ms) * 1_000_000n;
    } else if (!exists && !target.isDryRun) {
      await link.text("/query", { body: "", query: { q: `CREATE DATABASE ${name}` } });
    }
  }

  async add({ document, line }: SourceRow): Promise<void> {
    if (this.#part.skips()) return;
    try {
      const { tags, fields, time } = pointOf(document, this.#layout, this.#count);
      if (time < (this.#oldest ?? time)) {
        throw new CronosError("INVALID_ARGUMENT", "points beyond retention policy");
      }
      const pairs = fields.map(([name, value]) => `${name}=${value}`).join(",");
      const text = `${escapedMeasurement(this.#job.target.measurement)}${tags} ${pairs} ${time}`;
      this.#batch.push({ text, line });
      this.#characters += text.length;
    } catch (error) {
      this.#job.tally.refuse(`Line ${line}`, toCronosError(error).message);
    }
    if (this.#batch.length >= LINES_MAX || this.#characters >= CHARACTERS_MAX) await this.#flush();
  }

  async end(): Promise<void> {
    await this.#flush();
    await this.#ahead.end();
  }

  async #flush(): Promise<void> {
    const { link, target, tally } = this.#job;
    const lines = this.#batch;
    this.#batch = [];
    this.#characters = 0;
    if (lines.length === 0) return;
    if (target.isDryRun) return tally.wrote(lines.length);
    const { database } = target;
    const body = lines.map(({ text }) => text).join("\n");
    const placed = () => lines.map(({ text, line }) => ({ text, place: `Line ${line}` }));
    const batch = { target: { database }, body, count: lines.length, lines: placed };
    const stored = this.#part.whenStored();
    await this.#ahead.send(() => new PointSink(link, tally).write(batch).then(stored));
  }
}
