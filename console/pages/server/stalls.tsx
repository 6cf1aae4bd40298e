/** Names the operations that have recently held the server's thread, and so delayed due events. */
import { RelativeTime } from "../../parts/time.tsx";
import { useApiPoll } from "../../state/poll.ts";
import { formatDuration } from "../../text/numbers.ts";

const SHOWN_MAX = 3;

export function Stalls() {
  const { stalls = [] } = useApiPoll("getServer", {}, 10_000).value ?? {};
  return (
    <>
      {stalls.slice(0, SHOWN_MAX).map((stall) => (
        <p class="stall">
          Due events waited {formatDuration(stall.ms)}
          {stall.isSystemDelay && " for a busy machine or a slow disk"}
          {stall.alternatives !== undefined && ", probably"}
          {stall.isSystemDelay ? " during " : " for "}
          <Cause {...stall} />
          {stall.alternatives?.map((other) => (
            <>
              {" or "}
              <Cause {...other} />
            </>
          ))}
          , <RelativeTime at={stall.at} />.
        </p>
      ))}
    </>
  );
}

function Cause({ operation, client }: { operation: string; client?: string | undefined }) {
  return (
    <>
      <code>{operation}</code>
      {client !== undefined && ` of ${client}`}
    </>
  );
}
