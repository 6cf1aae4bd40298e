/** Provides the helpers with which sorted set commands read their key and write scores. */
import { forEachInSteps } from "../../../../base/steps.ts";
import type { Steps } from "../../../../base/steps.ts";
import { formatScore } from "../../../../models/keys/sorted/scores.ts";
import type { ScoredMember, SortedSet } from "../../../../models/keys/sorted/sorted-set.ts";
import { readSortedSet } from "../../../../models/keys/sorted/sorted-sets.ts";
import type { RespClient } from "../../command.ts";
import type { ReplyWriter } from "../../reply-writer.ts";
import { keyArgumentAt } from "../arguments.ts";

/** Returns the sorted set whose key is the first argument. */
export function readSortedSetArgument(
  { session }: RespClient,
  args: readonly Buffer[],
): SortedSet | undefined {
  return readSortedSet(session.view(), session.keys(), keyArgumentAt(args, 0));
}

export function writeScore(reply: ReplyWriter, score: number | undefined): void {
  if (score === undefined) reply.null();
  else reply.double(score, formatScore(score));
}

/** Writes a member and its score as two separate elements. */
export function writeScoredMember(reply: ReplyWriter, { member, score }: ScoredMember): void {
  reply.binary(member);
  writeScore(reply, score);
}

/** Writes members and, optionally, scores. RESP3 nests each pair, while RESP2 uses a flat array. */
export function writeScoredMembersInSteps(
  reply: ReplyWriter,
  entries: readonly ScoredMember[],
  withScores: boolean,
): Steps<void> {
  const isPaired = withScores && reply.version === 3;
  reply.array(withScores && !isPaired ? 2 * entries.length : entries.length);
  return forEachInSteps(entries, (entry) => {
    if (isPaired) reply.array(2);
    if (withScores) writeScoredMember(reply, entry);
    else reply.binary(entry.member);
    return entry.member.length;
  });
}
