/** Explains why an event was not found, and suggests events with a similar id prefix. */
import { EmptyState, Loading } from "../../parts/layout.tsx";
import { pageUrl } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { formatDuration } from "../../text/numbers.ts";
import type { EventName } from "./neighbours.ts";

export function MissingEvent({ topic, id }: EventName) {
  const { value: settings, error } = useApiPoll("getTopic", { topic }, Infinity);
  const prefix = id.slice(0, Math.max(id.length - 2, 1));
  const alike =
    useApiPoll(
      "searchEvents",
      { topic, prefix, order: "any", limit: 10, payloadBytesMax: 0 },
      Infinity,
    ).value?.items ?? [];
  const elsewhere = <a href={pageUrl("search", { id })}>Search all topics</a>;
  if (error !== undefined)
    return (
      <EmptyState>
        {error.message}. {elsewhere}
      </EmptyState>
    );
  if (settings === undefined) return <Loading />;
  return (
    <EmptyState>
      <p>
        {topic} has no event with this id. Either it was never published, or it finished more than{" "}
        {formatDuration(settings.dedupTtlMs)} ago. {elsewhere}
      </p>
      {alike.length > 0 && (
        <p class="tags">
          Ids with a similar prefix:{" "}
          {alike.map((each) => (
            <a class="mono" href={pageUrl("event", { topic, id: each.id })}>
              {each.id}
            </a>
          ))}
        </p>
      )}
    </EmptyState>
  );
}
