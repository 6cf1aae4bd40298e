/**
 * Writes a file of line protocol in blocks. Files of `influx_inspect export` also say where their
 * lines belong:
 *
 *   # DDL
 *   CREATE DATABASE "home" WITH NAME "autogen"
 *   # DML
 *   # CONTEXT-DATABASE:home
 *   # CONTEXT-RETENTION-POLICY:autogen
 *   climate,room=kitchen temp=21.5 1706695200000000000
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { CountedPart } from "./checkpoint.ts";
import { createQuery } from "./continuous-queries.ts";
import { OneAhead } from "./one-ahead.ts";
import { plainLines } from "./plain-lines.ts";
import { PointSink } from "./point-sink.ts";
import type { PlacedLine, PointTarget } from "./point-sink.ts";
import { ask, databases, quotedName } from "./series-schema.ts";
import type { ServerLink } from "./server-link.ts";
import type { TransferTally } from "./transfer-tally.ts";

const BLOCK_BYTES = 4 * 1024 * 1024;
/** A line that is longer is none. */
const LINE_BYTES_MAX = 16 * 1024 * 1024;
const lineFeed = 0x0a;
const hash = 0x23;

export interface LineFileTarget extends Partial<PointTarget> {
  readonly isDryRun: boolean;
}

export class LineFile {
  readonly #link: ServerLink;
  readonly #tally: TransferTally;
  readonly #points: PointSink;
  readonly #ahead = new OneAhead();
  readonly #isDryRun: boolean;
  readonly #precision: string | undefined;
  readonly #part: CountedPart;
  /** They come last: they would run while points come in. */
  readonly #queries: { readonly text: string; readonly place: string }[] = [];
  #database: string | undefined;
  #policy: string | undefined;
  #isDefinitions = false;
  #line = 1;
  /** Points whose timestamps look like those of another unit, by that unit. */
  readonly #early = new Map<Unit, number>();

  constructor(link: ServerLink, target: LineFileTarget, tally: TransferTally) {
    this.#link = link;
    this.#tally = tally;
    this.#points = new PointSink(link, tally);
    this.#part = new CountedPart(tally.checkpoint, "bytes");
    this.#isDryRun = target.isDryRun;
    this.#database = target.database;
    this.#policy = target.policy;
    this.#precision = target.precision;
  }

  async write(parts: AsyncIterable<Buffer>): Promise<void> {
    if (this.#database !== undefined) await this.#createDatabase(this.#database);
    let held: Buffer[] = [];
    let bytes = 0;
    for await (const part of plainLines(parts)) {
      held.push(part);
      bytes += part.length;
      if (bytes < BLOCK_BYTES) continue;
      const block = Buffer.concat(held);
      const end = endOfPoints(block);
      if (end === 0 && bytes > LINE_BYTES_MAX) {
        const text = `Line ${this.#line} has more than ${LINE_BYTES_MAX} bytes`;
        throw new CronosError("TOO_LARGE", text);
      }
      await this.#block(block.subarray(0, end));
      held = [block.subarray(end)];
      bytes = block.length - end;
    }
    await this.#block(Buffer.concat(held));
    await this.#ahead.end();
    for (const [{ name, flag }, count] of this.#precision === undefined ? this.#early : []) {
      const found = `${count} timestamps look like ${name}, but are read as nanoseconds (in 1970)`;
      this.#tally.note(`${found}: pass --precision ${flag}, or --precision n if that is intended`);
    }
    for (const query of this.#queries) await createQuery(this.#link, query, this.#tally);
  }

  /** Whole lines: those that say something to us, and points between them. */
  async #block(block: Buffer): Promise<void> {
    let from = 0;
    let at = 0;
    while (at < block.length) {
      const next = this.#isDefinitions ? at : nextComment(block, at);
      const end = next === -1 ? block.length : lineEnd(block, next);
      const line = next === -1 ? "" : block.toString("utf8", next, end).trim();
      if (next !== -1 && (this.#isDefinitions || directive.test(line))) {
        await this.#send(block.subarray(from, next));
        this.#line++;
        await this.#obey(line);
        from = end;
      }
      at = end;
    }
    await this.#send(block.subarray(from));
  }

  async #send(body: Buffer): Promise<void> {
    const [database, policy, first] = [this.#database, this.#policy, this.#line];
    const { lines, points } = countsOf(body, this.#early);
    this.#line += lines;
    if (this.#part.skips(body.length) || points === 0) return;
    if (database === undefined) {
      const text = "The file names no database: say --db, as in --db home";
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    if (this.#isDryRun) return this.#tally.wrote(points);
    const target = { database, policy, precision: this.#precision };
    const batch = { target, body, count: points, lines: () => placedLines(body, first) };
    const stored = this.#part.whenStored();
    await this.#ahead.send(() => this.#points.write(batch).then(stored));
  }

  async #obey(line: string): Promise<void> {
    const [, word, name = ""] = directive.exec(line) ?? [];
    if (word === "DDL" || word === "DML") this.#isDefinitions = word === "DDL";
    else if (word === "CONTEXT-DATABASE:") this.#database = name;
    else if (word === "CONTEXT-RETENTION-POLICY:") this.#policy = name;
    else if (line !== "" && !line.startsWith("#") && !this.#isDryRun) {
      await this.#define(line).catch((cause: unknown) => {
        if (!isCronosError(cause, "INVALID_ARGUMENT")) throw cause;
        throw new CronosError(cause.code, `Line ${this.#line - 1}: ${cause.message}`, { cause });
      });
    }
  }

  /** An export has this statement for each policy, and InfluxDB refuses the second one. */
  async #define(statement: string): Promise<void> {
    if (/^CREATE\s+CONTINUOUS\s+QUERY\s/i.test(statement)) {
      return void this.#queries.push({ text: statement, place: `Line ${this.#line - 1}` });
    }
    const [, given = "", durations, policy = ""] = withPolicy.exec(statement) ?? [];
    if (given === "") return void (await ask(this.#link, statement));
    const database = given.startsWith('"') ? (JSON.parse(given) as string) : given;
    if (!(await databases(this.#link)).includes(database)) {
      return void (await ask(this.#link, statement));
    }
    const [table] = await ask(this.#link, `SHOW RETENTION POLICIES ON ${given}`);
    const names = (table?.values ?? []).map(([name]) => quotedName(String(name)));
    if (names.includes(policy.startsWith('"') ? policy : quotedName(policy))) return;
    const rest = durations === undefined ? "DURATION INF REPLICATION 1" : `${durations} DEFAULT`;
    await ask(this.#link, `CREATE RETENTION POLICY ${policy} ON ${given} ${rest}`);
  }

  async #createDatabase(name: string): Promise<void> {
    if (this.#isDryRun || (await databases(this.#link)).includes(name)) return;
    await ask(this.#link, `CREATE DATABASE ${quotedName(name)}`);
  }
}

const directive = /^# (DDL|DML|CONTEXT-DATABASE:|CONTEXT-RETENTION-POLICY:)\s*(.*)$/;
const anyName = String.raw`("(?:[^"\\]|\\.)+"|\w+)`;
const anyDurations = String.raw`(?:(DURATION \w+ REPLICATION \d+ SHARD DURATION \w+) )?`;
const withPolicy = new RegExp(
  `^CREATE DATABASE ${anyName} WITH ${anyDurations}NAME ${anyName};?$`,
  "i",
);

function nextComment(block: Buffer, from: number): number {
  if (block[from] === hash && (from === 0 || block[from - 1] === lineFeed)) return from;
  const before = block.indexOf("\n#", from);
  return before === -1 ? -1 : before + 1;
}

function lineEnd(block: Buffer, from: number): number {
  const end = block.indexOf(lineFeed, from);
  return end === -1 ? block.length : end + 1;
}

/** Line ends that are looked at for the end of a point. */
const ENDS_MAX = 100;

/**
 * Behind the last point. Texts in points may have line ends: one behind a timestamp ends a point,
 * but lines need no timestamps.
 */
function endOfPoints(block: Buffer): number {
  const last = block.lastIndexOf(lineFeed);
  for (let end = last, tries = 0; end > 0 && tries < ENDS_MAX; tries++) {
    if (/ -?\d+\r?$/.test(block.toString("latin1", Math.max(0, end - 24), end))) return end + 1;
    end = block.lastIndexOf(lineFeed, end - 1);
  }
  return last + 1;
}

/** The digits that timestamps since 1973 have in each unit. As nanoseconds they are in 1970. */
const units = [
  { name: "seconds", flag: "s", digits: [9, 10, 11] },
  { name: "milliseconds", flag: "ms", digits: [12, 13, 14] },
  { name: "microseconds", flag: "u", digits: [15, 16] },
];
type Unit = (typeof units)[number];
const unitByDigits = new Map(units.flatMap((unit) => unit.digits.map((count) => [count, unit])));

/** Texts may have line ends: where most lines have a timestamp, others are parts of texts. */
function countsOf(
  body: Buffer,
  early: Map<Unit, number>,
): { readonly lines: number; readonly points: number } {
  let [lines, points, timed] = [0, 0, 0];
  for (let at = 0; at < body.length;) {
    const end = lineEnd(body, at);
    const isBlank = end - at < 3;
    const isPoint = !isBlank && body[at] !== hash;
    const digits = timeDigits(body, end);
    const unit = isPoint ? unitByDigits.get(digits) : undefined;
    if (isPoint) points++;
    if (digits > 0) timed++;
    if (unit !== undefined) early.set(unit, (early.get(unit) ?? 0) + 1);
    lines++;
    at = end;
  }
  return { lines, points: timed * 2 > points ? timed : points };
}

/** The length of the timestamp of the line that ends here; 0 if it has none. */
function timeDigits(body: Buffer, end: number): number {
  let at = end - 1;
  while (body[at] === lineFeed || body[at] === 0x0d || body[at] === 0x20) at--;
  const last = at;
  for (let sign = body[at] ?? 0; sign >= 0x30 && sign <= 0x39; sign = body[at] ?? 0) at--;
  return body[at] === 0x20 || (body[at] === 0x2d && body[at - 1] === 0x20) ? last - at : 0;
}

/** Lines that belong to one text stay together. */
function placedLines(body: Buffer, first: number): PlacedLine[] {
  const placed: PlacedLine[] = [];
  let [text, from] = ["", 0];
  for (const [at, line] of body.toString("utf8").split("\n").entries()) {
    if (text === "") {
      if (line.trim() === "" || line.startsWith("#")) continue;
      [text, from] = [line, first + at];
    } else text += `\n${line}`;
    const quotes = text.match(/\\.|"/g)?.filter((sign) => sign === '"').length ?? 0;
    if (quotes % 2 === 1 && text.length < LINE_BYTES_MAX) continue;
    placed.push({ text, place: `Line ${from}` });
    text = "";
  }
  return text === "" ? placed : [...placed, { text, place: `Line ${from}` }];
}
