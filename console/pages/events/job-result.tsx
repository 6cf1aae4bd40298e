/** Shows the result and the latest progress that an event's handler has reported. */
import { ValueViewer } from "../../parts/value.tsx";
import { useApiPoll } from "../../state/poll.ts";
import type { EventName } from "./neighbours.ts";

export function JobResult({ topic, id }: EventName) {
  const { value, error } = useApiPoll("getEventResult", { topic, id });
  if (value === undefined || error?.code === "NOT_FOUND") return null;
  const { result, progress, state } = value;
  const progressTitle = state === "running" ? "Progress" : "Last progress";
  return (
    <>
      {result !== undefined && <ValueViewer title="Result" name={`${id}-result`} value={result} />}
      {progress !== undefined && (
        <ValueViewer title={progressTitle} name={`${id}-progress`} value={progress} />
      )}
    </>
  );
}
