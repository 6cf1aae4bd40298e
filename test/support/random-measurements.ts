/** Random measurements whose fields make MongoDB use every encoding of a compressed column. */
import { Binary, BSONRegExp, Code, Decimal128, Double, Long, MaxKey, MinKey } from "mongodb";
import { ObjectId, Timestamp } from "mongodb";
import type { Document } from "mongodb";
import { SeededRandom } from "../../src/ports/seeded-random.ts";

/** Each maps a slowly changing integer to a value, so that consecutive values have small deltas. */
const kinds: readonly ((n: number) => unknown)[] = [
  (n) => n | 0,
  (n) => Long.fromBigInt(BigInt.asIntN(64, BigInt(n) << 36n)),
  (n) => new Double(n / 10 ** (Math.abs(n >> 5) % 9)),
  (n) => new Double([Math.sqrt(Math.abs(n)), -0, Number.NaN, Infinity][Math.abs(n >> 4) % 4] ?? 0),
  (n) => (n % 3 === 0 ? n | 0 : new Double(n / 2)),
  (n) => Decimal128.fromString(`${n}E${(n >> 6) % 4}`),
  (n) => n % 2 === 0,
  (n) => new Date(n * 1000),
  (n) => new Timestamp({ t: (n >>> 2) + 1, i: n & 3 }),
  (n) => new ObjectId(`${hex(n >> 2, 8)}0102030405${hex(n, 6)}`),
  (n) => (n % 16 === 0 ? "" : `é${n}`.padEnd(Math.abs(n >> 3) % 20, "x")),
  (n) => `${n}`.padEnd(15, "y"),
  (n) => new Code(`f(${n})`),
  (n) => new Binary(Buffer.from(`${n}`.padStart(Math.abs(n >> 5) % 20)), 128),
  (n) => new BSONRegExp(`a${n >> 4}`, "i"),
  () => null,
  () => new MinKey(),
  () => new MaxKey(),
];

function hex(n: number, digits: number): string {
  return (n >>> 0).toString(16).padStart(8, "0").slice(-digits);
}

/** Returns the next value of a field, or undefined if the measurement lacks the field. */
type Field = () => unknown;

function randomField(random: SeededRandom, depth: number): Field {
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)] as T;
  const gaps = pick([0, 0, 0.01, 0.3, 0.99]);
  const sometimes = (field: Field): Field => {
    return () => (random.next() < gaps ? undefined : field());
  };
  if (depth < 3 && random.below(4) === 0) {
    const fields = Array.from({ length: random.below(4) }, () => randomField(random, depth + 1));
    if (random.below(2) === 0) return sometimes(() => documentOf(fields));
    return sometimes(() => Object.values(documentOf(fields)));
  }
  const kind = pick(kinds);
  const [step, noise, changes] = [pick([0, 1, 64]), pick([1, 3, 300, 1e6]), pick([0.002, 0.5, 1])];
  let n = random.below(2000) - 1000;
  return sometimes(() => {
    n += step + (random.next() < changes ? random.below(noise) - (noise >> 1) : 0);
    return kind(n);
  });
}

function documentOf(fields: readonly Field[]): Document {
  const entries = fields.map((field, at) => [`f${at}`, field()] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Returns measurements with the time field `t`, partly out of order, and the meta field `m`. */
export function randomMeasurements(seed: number, count: number): Document[] {
  const random = new SeededRandom(seed);
  const fields = Array.from({ length: 30 }, () => randomField(random, 0));
  const metas = [{ m: { a: 1, b: "x" } }, { m: "north" }, { m: null }, {}];
  return Array.from({ length: count }, (_, at) => {
    const isLate = at > count / 2 && random.below(20) === 0;
    const t = new Date(Date.UTC(2024, 0, 1) + 2000 * at - (isLate ? 5000 : 0));
    const meta = metas[Math.floor((4 * at) / count)];
    return { _id: at, t, ...meta, ...documentOf(fields) };
  });
}
