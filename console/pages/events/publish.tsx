/** The button and dialog for publishing an event manually. */
import { callApi } from "../../api/call.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { Field, TimeField, parseTimeField } from "../../parts/fields.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { parseTags } from "../../text/filter-line.ts";

interface Props {
  readonly topic?: string | undefined;
  readonly isPrimary?: boolean;
}

export function PublishButton({ topic, isPrimary }: Props) {
  if (!hasPermission("publishEvent")) return null;
  return (
    <Button
      kind={isPrimary ? "primary" : undefined}
      shortcut={["n", "new event"]}
      onClick={() => openDialog(<Publish topic={topic} />)}
    >
      Publish an event
    </Button>
  );
}

/** A topic input that suggests existing topics. Any other name creates a new topic. */
export function TopicField({ topic }: Props) {
  const names = useApiPoll("listTopics", {}, Infinity)
    .value?.topics.slice(0, 200)
    .map((each) => each.topic);
  return (
    <Field
      label="Topic"
      name="topic"
      initial={topic}
      isRequired
      suggestions={names ?? []}
      hint="The topic is created if it does not exist"
    />
  );
}

function Publish({ topic }: Props) {
  const madeUp = `event-${crypto.getRandomValues(new Uint32Array(1))[0]?.toString(36)}`;
  return (
    <Dialog title="Publish an event" action="Publish" onSubmit={publish}>
      <TopicField topic={topic} />
      <Field label="Id" name="id" initial={madeUp} isRequired />
      <TimeField label="Due" name="at" initial="in 10 s" isRequired />
      <Field label="Payload" name="payload" rows={4} initial="{}" isRequired />
      <Field label="Tags" name="tags" hint="Such as region=eu customer=7" />
    </Dialog>
  );
}

async function publish(form: FormValueGetter): Promise<string> {
  const topic = form("topic");
  const id = form("id");
  const body = {
    id,
    at: parseTimeField(form("at")),
    payload: form("payload"),
    meta: parseTags(form("tags")),
  };
  const { duplicate } = await callApi("publishEvent", { topic, body });
  if (duplicate)
    throw new Error(
      `The id ${id} was already used in ${topic}, so nothing was stored: choose another id`,
    );
  navigate(pageUrl("event", { topic, id }));
  return `Published ${id}`;
}
