/** Implements HRANDFIELD. */
import type { Key } from "../../base/key.ts";
import { asOneStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Random } from "../../ports/random.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { decodeField, fieldsPrefix, hashHeader, readFieldRows } from "./hashes.ts";
import type { HashField } from "./hashes.ts";
import { hashFieldCountFromHeader } from "./header.ts";
import type { KeyOperationContext } from "./keys.ts";
import { randomSample } from "./members.ts";
import { ResultSizeLimiter } from "./result-limit.ts";
import { rowsPerDraw } from "./row-sampler.ts";
import type { RowSampler, SampledRange } from "./row-sampler.ts";

/** A hash is read completely unless the draws read fewer rows by this factor. */
const DRAW_ADVANTAGE_MIN = 4;

interface FieldSampleRequest {
  /** A negative count allows repeats. */
  readonly count: number;
  readonly random: Random;
  /** Without a sampler, the result depends only on the rows and on `random`. */
  readonly sampler: RowSampler | undefined;
}

export function findFieldRange(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): SampledRange | undefined {
  const header = hashHeader(view, keys, key);
  if (header === undefined) return undefined;
  return { prefix: fieldsPrefix(keys, key, header), size: hashFieldCountFromHeader(header) };
}

export function* randomFields(
  view: ReadView,
  range: SampledRange,
  { count, random, sampler }: FieldSampleRequest,
): Steps<HashField[]> {
  const wanted = Math.abs(count);
  if (wanted === 0) return [];
  if (sampler !== undefined && DRAW_ADVANTAGE_MIN * wanted * rowsPerDraw(range.size) < range.size) {
    const drawn: HashField[] = [];
    const seen = new Set<Key>();
    const limit = new ResultSizeLimiter(Infinity);
    yield* sampler.draw(view, range, (row) => {
      if (count > 0 && seen.has(row[0])) return true;
      seen.add(row[0]);
      limit.add(row[1].length);
      return drawn.push(decodeField(range.prefix, row)) < wanted;
    });
    if (drawn.length === wanted) return drawn;
  }
  const fields = yield* readFieldRows(view, range.prefix);
  if (fields.length === 0) return [];
  const population = {
    size: fields.length,
    all: () => fields,
    draw: () => asOneStep(() => fields[random.below(fields.length)] as HashField),
    memberOf: ([name]: HashField) => name,
  };
  return yield* randomSample(population, count, random);
}
