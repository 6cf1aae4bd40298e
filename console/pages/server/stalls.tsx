/** Names the operations that have recently held the server's thread, and so delayed due events. */
import { RelativeTime } from "../../parts/time.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { formatDuration } from "../../text/numbers.ts";

const SHOWN_MAX = 3;

export function Stalls() {
  const { stalls = [] } = useApiPoll("getServer", {}, 10_000).value ?? {};
  return (
    <>
      {stalls.slice(0, SHOWN_MAX).map(({ operation, client, ms, at, isSystemDelay }) => (
        <p class="stall">
          Due events waited {formatDuration(ms)} for{" "}
          {isSystemDelay && "a busy machine or a slow disk, during "}
          <code>{operation}</code>
          {client !== undefined && ` of ${client}`}, <RelativeTime at={at} />.
        </p>
      ))}
    </>
  );
}
