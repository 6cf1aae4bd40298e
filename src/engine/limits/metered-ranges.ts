/** Lists the ranges of rows that count towards the storage quota of a namespace and its descendants. */
import { encodeKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { sortInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import {
  bindingRowPrefix,
  bucketDefinitionRange,
  documentRowPrefix,
  indexEntryPrefix,
  rowRangeOfPrefix,
  vectorRowPrefix,
} from "../../models/documents/rows.ts";
import { consumerRowPrefixes, meteredTopicRowPrefixes } from "../../models/events/topics/rows.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import {
  baseNamespaceId,
  namespaceAndDatabaseIdRanges,
} from "../../models/namespaces/databases.ts";
import { subtreeNamespaceIds } from "../../models/namespaces/namespaces.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { bucketAndIndexIds, countsBucketDefinitions } from "./row-owners.ts";
import { sharedRowRanges } from "./shared-rows.ts";
import type { RowShare } from "./shared-rows.ts";

/** What the ranges of a namespace, and those of a bucket, count toward a step. */
const NAMESPACE_BYTES = 1024;
const BUCKET_BYTES = 256;
const TOPIC_RANGES_PER_STEP = 2048;

export interface MeteredRange {
  readonly start: Key;
  readonly end: Key;
  /** Set for a bucket's documents, whose size is read from the bucket's statistics instead. */
  readonly bucketId?: number;
  /** Set for rows that namespaces share. */
  readonly isOwn?: (share: RowShare) => boolean;
}

/** Returns the ranges in reverse order. */
export function* meteredRangesOf(
  view: ReadView,
  path: string,
  topics: Iterable<number>,
): Steps<MeteredRange[]> {
  const ids = new Set(yield* subtreeNamespaceIds(view, path));
  const isOwn = ([namespace]: RowShare): boolean =>
    typeof namespace === "string"
      ? namespace === path || namespace.startsWith(`${path}.`)
      : ids.has(namespace) || ids.has(baseNamespaceId(namespace));
  const parts = yield* topicRanges(topics);
  parts.push(...sharedRowRanges.map((range) => ({ ...range, isOwn })));
  const hasDefinitions = countsBucketDefinitions(view);
  // A bucket that is moved during a pause may be found in two namespaces.
  const bucketIds = new Set<number | undefined>();
  const meter = new StepMeter();
  for (const id of ids) {
    for (const [first, last] of namespaceAndDatabaseIdRanges(id)) {
      const ends = dataRanges(last).map(({ end }) => end);
      parts.push(...dataRanges(first).map(({ start }, at) => ({ start, end: ends[at] as Key })));
      const buckets = {
        start: bucketDefinitionRange(first).start,
        end: bucketDefinitionRange(last).end,
      };
      if (hasDefinitions) parts.push(buckets);
      for (const [key, value] of view.range(buckets.start, buckets.end)) {
        const ranges = bucketRanges(key, value);
        if (!bucketIds.has(ranges[0]?.bucketId)) parts.push(...ranges);
        bucketIds.add(ranges[0]?.bucketId);
        if (meter.add(BUCKET_BYTES)) yield;
      }
    }
    if (meter.add(NAMESPACE_BYTES)) yield;
  }
  return yield* sortInSteps(parts, (a, b) => (a.start < b.start ? 1 : -1));
}

function bucketRanges(key: Key, definition: Uint8Array): MeteredRange[] {
  const [bucketId = 0, ...indexIds] = bucketAndIndexIds(key, definition);
  const heads = indexIds.flatMap((each) => [indexEntryPrefix(each), vectorRowPrefix(each)]);
  const documents = { ...rowRangeOfPrefix(documentRowPrefix(bucketId)), bucketId };
  return [documents, ...heads.map(rowRangeOfPrefix)];
}

/** Topics with consecutive ids share their ranges. */
function* topicRanges(ids: Iterable<number>): Steps<MeteredRange[]> {
  const spans: { first: number; end: number }[] = [];
  for (const id of Uint32Array.from(ids).toSorted()) {
    const last = spans.at(-1);
    if (last?.end === id) last.end++;
    else spans.push({ first: id, end: id + 1 });
  }
  const ranges: MeteredRange[] = [];
  for (const prefix of [...consumerRowPrefixes, ...meteredTopicRowPrefixes]) {
    for (const { first, end } of spans) {
      const range = { start: prefix + encodeKeyU32(first), end: prefix + encodeKeyU32(end) };
      if (ranges.push(range) % TOPIC_RANGES_PER_STEP === 0) yield;
    }
  }
  return ranges;
}

function dataRanges(namespaceId: number): MeteredRange[] {
  const bindings = rowRangeOfPrefix(bindingRowPrefix + encodeKeyU32(namespaceId));
  return [...new Keyspace(namespaceId).ranges, new ZMapKeyspace(namespaceId), bindings];
}
