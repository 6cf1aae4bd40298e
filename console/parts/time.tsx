/** Displays times in the viewer's time zone, with UTC in the tooltip. */
import { now, currentTime } from "../state/clock.ts";
import { formatDuration } from "../text/numbers.ts";
import { formatRelativeTime, isHeldDueTime, formatShortTime, formatTime } from "../text/times.ts";
import { LATE_MS } from "../pages/groups/diagnosis.ts";

interface TimeProps {
  readonly at: number | undefined;
}

export function Time({ at }: TimeProps) {
  return at === undefined ? (
    <NoValue />
  ) : (
    <time title={titleOf(at)}>{formatShortTime(at, now())}</time>
  );
}

/** Shows a relative time, such as "in 18 min" or "5 s ago". */
export function RelativeTime({ at }: TimeProps) {
  return at === undefined ? (
    <NoValue />
  ) : (
    <time title={titleOf(at)}>{formatRelativeTime(at, currentTime.value)}</time>
  );
}

/** Shows the time elapsed since `at`, highlighted if it exceeds LATE_MS. */
export function Age({ at }: TimeProps) {
  if (at === undefined) return <NoValue />;
  const ms = Math.max(currentTime.value - at, 100);
  return (
    <time class={ms > LATE_MS ? "bad" : undefined} title={titleOf(at)}>
      {formatDuration(ms)}
    </time>
  );
}

export function NoValue() {
  return <span class="dim">–</span>;
}

function titleOf(at: number): string {
  if (isHeldDueTime(at)) return "Waits for a batch, a signal or another run, not for a time";
  return `${formatTime(at, "full")}\n${new Date(at).toISOString()}`;
}
