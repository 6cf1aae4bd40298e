/** The dialogs that redeliver or purge the dead letters with one error. */
import { callApi } from "../../api/call.ts";
import type { DeadLetterError } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { closeDialog } from "../../parts/dialog.tsx";
import type { FormValueGetter } from "../../parts/dialog.tsx";
import { TimeField, parseTimeField } from "../../parts/fields.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { runWithNotice } from "../../state/notices.ts";
import { useApiPoll } from "../../state/poll.ts";
import { isWorkflowGroup } from "../../text/job-names.ts";
import { formatRelativeTime } from "../../text/times.ts";
import { TaskDialog } from "../server/task-dialog.tsx";

/** An error that occurred within this period is considered ongoing. */
export const ONGOING_ERROR_MS = 120_000;

interface Props {
  readonly error: DeadLetterError;
}

export function RetryDialog({ error: { topic, group, pattern, lastAt } }: Props) {
  const filter = { topic, group, pattern };
  const id = useApiPoll("searchDeadLetters", { ...filter, limit: 1, payloadBytesMax: 0 }, Infinity)
    .value?.items[0]?.id;
  const tryOne = async (one: string): Promise<void> => {
    closeDialog();
    await runWithNotice(
      callApi("redriveDeadLetters", { topic, body: { group, ids: [one] } }),
      `${one} will be delivered to ${group} again`,
    );
    navigate(pageUrl("event", { topic, id: one }));
  };
  const more = (form: FormValueGetter) => ({ at: parseTimeField(form("at")) });
  return (
    <TaskDialog
      title={`Deliver again to ${group}`}
      verb="Deliver"
      noun="event"
      task={{ action: "retry", filter }}
      more={more}
    >
      {now() - lastAt < ONGOING_ERROR_MS && (
        <p class="problem">
          {group} failed with this error {formatRelativeTime(lastAt, now())}. The events will
          probably fail again.
        </p>
      )}
      {isWorkflowGroup(topic, group) && (
        <p>Runs that ran steps after their failure stay failed. Retry each on its own page.</p>
      )}
      {id !== undefined && !isWorkflowGroup(topic, group) && (
        <p>
          Try one first: <Button onClick={() => tryOne(id)}>Deliver only {id}</Button>
        </p>
      )}
      <TimeField label="Start" name="at" initial="now" isRequired />
    </TaskDialog>
  );
}

export function PurgeDialog({ error: { topic, group, pattern } }: Props) {
  return (
    <TaskDialog
      title={`Purge dead letters of ${group}`}
      verb="Purge"
      noun="dead letter"
      task={{ action: "purge", filter: { topic, group, pattern } }}
      isDanger
    >
      <p>Purged events count as done and cannot be delivered again.</p>
    </TaskDialog>
  );
}
