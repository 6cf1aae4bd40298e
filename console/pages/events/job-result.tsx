/** What the handler of an event has reported: its result and its latest progress. */
import { Value } from "../../parts/value.tsx";
import { useAnswer } from "../../state/poll.ts";
import type { EventName } from "./neighbours.ts";

export function JobResult({ topic, id }: EventName) {
  const { value, error } = useAnswer("getEventResult", { topic, id });
  if (value === undefined || error?.code === "NOT_FOUND") return null;
  const { result, progress, state } = value;
  const progressTitle = state === "running" ? "Progress" : "Last progress";
  return (
    <>
      {result !== undefined && <Value title="Result" name={`${id}-result`} value={result} />}
      {progress !== undefined && (
        <Value title={progressTitle} name={`${id}-progress`} value={progress} />
      )}
    </>
  );
}
