/** Decides which conditions of a server the `status` command reports as needing attention. */
import type { WebhookInfo } from "../../../engine/webhooks/webhook.ts";
import type { LimitReport } from "../../../engine/limits/limits.ts";
import type { ServerStatus } from "../../../protocols/http/server-control.ts";
import type {
  DeadLetterErrorResponse,
  GroupResponse,
  ScheduleResponse,
  TopicResponse,
} from "../responses.ts";
import { countWithNoun, sizeText, humanDuration } from "../human-readable.ts";
import { formatGroupHealth } from "./group-health.ts";
import { limitRejectionText } from "./limits.ts";

const LATE_MS = 60_000;
const RECENT_MS = 3_600_000;
const UNSENT_MS_MAX = 60_000;
const FREE_SHARE_MIN = 0.1;
const FULL_SHARE = 0.9;

/**
 * The server state that `status` collects. A field is absent if the user lacks permission or the
 * server cannot provide it.
 */
export interface CollectedServerState {
  readonly readiness: { readonly ready: boolean; readonly reason?: string };
  readonly server?: ServerStatus | undefined;
  readonly nodes?: readonly { readonly name: string; readonly role: string }[] | undefined;
  readonly webhooks?: readonly Pick<WebhookInfo, "topic" | "group" | "status">[] | undefined;
  readonly topics?: readonly TopicResponse[] | undefined;
  readonly groups?: readonly GroupResponse[] | undefined;
  readonly schedules?: readonly ScheduleResponse[] | undefined;
  readonly limits?: readonly LimitReport[] | undefined;
  readonly errors?: readonly DeadLetterErrorResponse[] | undefined;
}

/** Returns one message per problem, the most serious kinds first. */
export function findStatusProblems(findings: CollectedServerState, now: number): string[] {
  const { groups = [], schedules = [], limits = [], errors = [] } = findings;
  const lines = [
    ...serverProblems(findings),
    ...blockedSchedules(findings),
    ...topicsWithoutGroups(findings, now),
  ];
  const ageOf = ({ oldestDueAt = now }: GroupResponse): number => now - oldestDueAt;
  const late = groups.filter((group) => ageOf(group) > LATE_MS || waitsForRate(group, now));
  for (const answer of late.sort((a, b) => ageOf(b) - ageOf(a))) {
    const { group, topic, waiting = 0, out = 0 } = answer;
    const lagText = `is ${humanDuration(ageOf(answer))} behind, with ${countWithNoun(waiting + out, "event")}`;
    const why = formatGroupHealth({ answer }, now);
    lines.push(`Group ${group} of ${topic} ${lagText}${why === "" ? "" : `: ${why}`}`);
  }
  for (const { name, topic, paused, nextAt = now } of schedules) {
    if (paused || now - nextAt <= LATE_MS) continue;
    lines.push(`Schedule ${name} of ${topic} is ${humanDuration(now - nextAt)} late`);
  }
  // The rejection count never decreases, so report only limits that are also nearly exhausted now.
  lines.push(
    ...limits
      .filter((each) => each.refused > 0 && each.used >= FULL_SHARE * each.max)
      .map(limitRejectionText),
  );
  for (const { count, topic, pattern, lastAt } of errors) {
    if (now - lastAt > RECENT_MS) continue;
    const last = `the last ${humanDuration(now - lastAt)} ago`;
    lines.push(`${countWithNoun(count, "dead letter")} in ${topic}, ${last}: ${pattern}`);
  }
  return lines;
}

/**
 * Returns true if the group's rate limit will make its events late, even if they only just became
 * due.
 */
function waitsForRate({ waiting = 0, nextStartAt = 0 }: GroupResponse, now: number): boolean {
  return waiting > 0 && nextStartAt - now > LATE_MS;
}

function serverProblems({
  readiness,
  server,
  nodes = [],
  webhooks = [],
}: CollectedServerState): string[] {
  const lines = readiness.ready ? [] : [`The server is not ready: ${readiness.reason}`];
  const disk = server?.disk;
  if (disk !== undefined && disk.freeBytes < FREE_SHARE_MIN * disk.totalBytes) {
    lines.push(`The disk has only ${sizeText(disk.freeBytes)} free`);
  }
  if (server?.damagedReads !== undefined) {
    lines.push(
      `${countWithNoun(server.damagedReads, "read")} found damaged rows: see the server's log`,
    );
  }
  if (server?.backupFailure !== undefined) lines.push(`Backups fail: ${server.backupFailure}`);
  const { unsentMs = 0, failure } = server?.continuousBackup ?? {};
  if (unsentMs > UNSENT_MS_MAX)
    lines.push(`The writes of the last ${humanDuration(unsentMs)} are not in the backup`);
  if (failure !== undefined) lines.push(`Continuous backups fail: ${failure}`);
  for (const { name, role } of nodes) if (role === "gone") lines.push(`Node ${name} is gone`);
  for (const { group, topic, status } of webhooks) {
    if (status !== "running") lines.push(`The webhook of ${group} of ${topic} is ${status}`);
  }
  return lines;
}

/** Reports schedules that skip runs because a group is not processing the previous run. */
function blockedSchedules({ schedules = [], groups = [] }: CollectedServerState): string[] {
  const stopped = groups.filter(({ paused, waiting = 0, out = 0, memberCount = 0 }) => {
    return waiting > 0 && (paused || memberCount + out === 0);
  });
  return schedules.flatMap(({ name, topic, paused, lastRun }) => {
    if (paused || lastRun?.outcome !== "skipped") return [];
    const own = stopped.filter((each) => each.topic === topic);
    return own.map(({ group, paused: isPaused }) => {
      const why = isPaused
        ? "is paused. Resume it"
        : "has no workers. Start one, or delete the group if it is no longer used";
      return `Schedule ${name} of ${topic} skips runs: group ${group} ${why}`;
    });
  });
}

/**
 * Reports topics that have due events but no consumer group. The check for late groups misses them.
 */
function topicsWithoutGroups({ topics = [] }: CollectedServerState, now: number): string[] {
  return topics.flatMap(({ topic, groups, waiting = 0, oldestDueAt }) => {
    if (groups !== 0 || oldestDueAt === undefined) return [];
    const oldest = `the oldest for ${humanDuration(Math.max(0, now - oldestDueAt))}`;
    const events = `${countWithNoun(waiting, "due event")} waiting, ${oldest}`;
    return [`Topic ${topic} has no group, and ${events}. Start a worker`];
  });
}
