/** Describes the health of a consumer group, as table columns and as a short status text. */
import type { GroupResponse } from "../responses.ts";
import { ageColumn, countColumn, textColumn, formatOptional } from "../columns.ts";
import { rateText, humanDuration } from "../human-readable.ts";
import type { Column } from "../table.ts";

/** A group's recent rates, in events per second. */
export interface GroupRates {
  readonly fired: number;
  readonly acknowledged: number;
  readonly failed: number;
}

export interface GroupRow {
  readonly answer: GroupResponse;
  readonly pace?: GroupRates | undefined;
}

export const groupColumns: readonly Column<GroupRow>[] = [
  textColumn("group", ({ answer }) => answer.group),
  textColumn("topic", ({ answer }) => answer.topic),
  countColumn("waiting", ({ answer }) => answer.waiting),
  ageColumn("oldest", ({ answer }) => answer.oldestDueAt),
  { name: "in", shown: ({ pace }) => formatOptional(pace?.fired, rateText), isRight: true },
  {
    name: "done",
    shown: ({ pace }) => formatOptional(pace?.acknowledged, rateText),
    isRight: true,
  },
  countColumn("dead", ({ answer }) => answer.dead),
  countColumn("workers", ({ answer }) => answer.memberCount),
  { name: "", shown: (row) => formatGroupHealth(row) },
];

/**
 * Explains why the group is behind or how its backlog is changing. Returns "" if the group is
 * healthy.
 */
export function formatGroupHealth({ answer, pace }: GroupRow, now = Date.now()): string {
  const { paused, waiting = 0, out = 0, memberCount = 0, members = [], nextStartAt } = answer;
  if (paused) return "paused";
  if (pace !== undefined && pace.failed > 0 && pace.acknowledged === 0) {
    return "every answer is an error";
  }
  if (waiting === 0) return "";
  const reasons: string[] = [];
  // Consumers that use EVENT.TAKE do not count as members while they work, so also check for
  // activity.
  if (memberCount === 0 && out === 0 && !pace?.acknowledged) reasons.push("no workers");
  if (nextStartAt !== undefined) {
    reasons.push(`rate used up, next start in ${humanDuration(nextStartAt - now)}`);
  }
  if (reasons.length > 0) return reasons.join("; ");
  const gain = pace === undefined ? 0 : pace.acknowledged - pace.fired;
  if (gain > 0) return `caught up in ${humanDuration((waiting / gain) * 1000)}`;
  if (gain < 0) return `grows by ${rateText(-gain)}`;
  return members.length > 0 && members.every(({ credits }) => credits === 0)
    ? "workers are full"
    : "";
}
