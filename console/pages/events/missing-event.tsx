/** Explains why an event was not found, and suggests events with a similar id prefix. */
import { Empty, Loading } from "../../parts/layout.tsx";
import { link } from "../../state/address.ts";
import { useAnswer } from "../../state/poll.ts";
import { duration } from "../../text/figures.ts";
import type { EventName } from "./neighbours.ts";

export function MissingEvent({ topic, id }: EventName) {
  const { value: settings, error } = useAnswer("getTopic", { topic }, Infinity);
  const prefix = id.slice(0, Math.max(id.length - 2, 1));
  const alike =
    useAnswer(
      "searchEvents",
      { topic, prefix, order: "any", limit: 10, payloadBytesMax: 0 },
      Infinity,
    ).value?.items ?? [];
  const elsewhere = <a href={link("search", { id })}>Search all topics</a>;
  if (error !== undefined)
    return (
      <Empty>
        {error.message}. {elsewhere}
      </Empty>
    );
  if (settings === undefined) return <Loading />;
  return (
    <Empty>
      <p>
        {topic} has no event with this id. Either it was never published, or it finished more than{" "}
        {duration(settings.dedupTtlMs)} ago. {elsewhere}
      </p>
      {alike.length > 0 && (
        <p class="tags">
          Ids with a similar prefix:{" "}
          {alike.map((each) => (
            <a class="mono" href={link("event", { topic, id: each.id })}>
              {each.id}
            </a>
          ))}
        </p>
      )}
    </Empty>
  );
}
