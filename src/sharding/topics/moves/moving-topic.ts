/** The rows that move with a topic, or with some of its partitions. */
import { encodeKeyU16, encodeKeyU32, readKeyU16 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import {
  dedupIndexedOffsetPrefix,
  allHistoryNotesPrefix,
  partitionOffsetByRowPrefix,
  perTopicPrefixes,
  prefixUpperBound,
} from "../../../models/events/topics/rows.ts";
import type { KeyRange, MovingRowSelection } from "../../moves/row-sender.ts";

/** The length of the key prefix that consists of the row kind and the topic id. */
const PREFIX_LENGTH = 6;
const PIECE_ROWS = 4_096;

export interface MovingTopic {
  readonly topicId: number;
  /** The partitions to move. If it is omitted, the whole topic moves. */
  readonly part?: MovingPartitions | undefined;
}

/** Partitions that move without the rest of their topic, and without its groups. */
interface MovingPartitions {
  readonly partitions: readonly number[];
  /** Whether these are the source's last partitions, in which case the event history moves too. */
  readonly isLast: boolean;
}

export function selectMovingTopicRows({ topicId, part }: MovingTopic): MovingRowSelection {
  const partitionPrefixes = [
    ...partitionOffsetByRowPrefix.keys(),
    ...(part?.isLast === true ? [allHistoryNotesPrefix] : []),
  ];
  // Leave out the rows that describe the deduplication index, because each shard has its own index
  // of event ids.
  const kinds = (part ? partitionPrefixes : perTopicPrefixes).filter(
    (kind) => kind !== dedupIndexedOffsetPrefix,
  );
  const prefixes = new Set(kinds.map((kind) => kind + encodeKeyU32(topicId)));
  const partitions = part && new Set(part.partitions);
  /**
   * Returns one key range per moving partition, if the partition number directly follows `prefix`
   * in the row keys.
   */
  const narrowed = (prefix: Key): KeyRange[] | undefined => {
    if (prefix.length !== numberAt(prefix)) return undefined;
    return part?.partitions.map((number) => rangeOf(prefix + encodeKeyU16(number)));
  };
  const ranges = [...prefixes].flatMap((prefix) => narrowed(prefix) ?? [rangeOf(prefix)]);
  return {
    ranges: ranges.sort(([a], [b]) => (a < b ? -1 : 1)),
    pieceRows: PIECE_ROWS,
    has: (key) => {
      if (!prefixes.has(key.slice(0, PREFIX_LENGTH))) return false;
      if (partitions === undefined || key.length < numberAt(key) + 2) return true;
      return partitions.has(readKeyU16(key, numberAt(key)));
    },
    partsOf: ([start, end]) => {
      if (part === undefined || start.length >= numberAt(start) + 2) return [[start, end]];
      // The deleted range covers all partitions of a consumer group. Narrow it to the moving
      // partitions, because the target shard may have that group's rows for other partitions.
      return narrowed(start) ?? [];
    },
  };
}

function rangeOf(prefix: Key): KeyRange {
  return [prefix, prefixUpperBound(prefix)];
}

/** The position of the partition's number in the key. */
function numberAt(key: Key): number {
  return partitionOffsetByRowPrefix.get(key.slice(0, 2)) ?? Infinity;
}
