/** The controls that pause a group, move its position or delete it. */
import { useSignal } from "@preact/signals";
import { callApi } from "../../api/call.ts";
import type { Group } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import { TimeField, parseTimeField } from "../../parts/fields.tsx";
import { navigate, pageUrl } from "../../state/address.ts";
import { now } from "../../state/clock.ts";
import { runWithNotice } from "../../state/notices.ts";
import { usePoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { plural, sum } from "../../text/numbers.ts";
import { parseTime } from "../../text/parse-time.ts";

interface Props {
  readonly group: Group;
}

export function GroupActions({ group }: Props) {
  const name = { topic: group.topic, group: group.group };
  const pause = (): Promise<void> =>
    group.paused
      ? runWithNotice(callApi("resumeGroup", name), `Resumed delivery to ${name.group}`)
      : runWithNotice(callApi("pauseGroup", name), `Paused delivery to ${name.group}`);
  return (
    <>
      {hasPermission("pauseGroup") && (
        <Button shortcut={["p", "pause or resume"]} onClick={pause}>
          {group.paused ? "Resume delivery" : "Pause delivery"}
        </Button>
      )}
      {hasPermission("seekGroup") && (
        <Button onClick={() => openDialog(<Seek group={group} />)}>Move position…</Button>
      )}
      {hasPermission("deleteGroup") && (
        <Button kind="danger" onClick={() => openDialog(<DeleteGroupDialog group={group} />)}>
          Delete group…
        </Button>
      )}
    </>
  );
}

function Seek({ group: { topic, group, waiting = 0, out = 0 } }: Props) {
  const text = useSignal("-1h");
  const time = parseTime(text.value, now(), "last");
  const load = async (signal: AbortSignal): Promise<number> => {
    if (time === undefined || time >= now()) return 0;
    const { bins } = await callApi(
      "getTimeline",
      { topic, from: time, to: now(), bins: 1 },
      signal,
    );
    return sum(bins.map((bin) => bin.done + bin.waiting + bin.dead));
  };
  const { value: since } = usePoll(
    ["fired since", topic, text.value],
    time === undefined ? undefined : load,
    Infinity,
  );
  const change = since === undefined ? undefined : since - waiting - out;
  const seek = async (): Promise<string> => {
    const at = parseTimeField(text.value, "last");
    await callApi("seekGroup", {
      topic,
      group,
      body: { position: at >= now() - 1000 ? "latest" : { time: at } },
    });
    return `Moved the position of ${group}`;
  };
  const effect =
    change === undefined
      ? "…"
      : `About ${plural(Math.abs(change), "event")} will ` +
        (change < 0 ? "be skipped." : "be delivered again.");
  return (
    <Dialog
      title={`Move the position of ${group}`}
      action={change === undefined ? undefined : "Move the position"}
      isDanger
      confirm={Math.abs(change ?? 0) > 100 ? group : undefined}
      onSubmit={seek}
    >
      <TimeField
        label="Continue from"
        name="from"
        text={text}
        side="last"
        hint="Such as -1h, 09:30 or now"
      />
      <p class="state" role="status">
        {effect}
      </p>
    </Dialog>
  );
}

function DeleteGroupDialog({ group: { topic, group, waiting = 0, dead = 0 } }: Props) {
  const forget = async (): Promise<string> => {
    await callApi("deleteGroup", { topic, group });
    navigate(pageUrl("groups"));
    return `Deleted ${group}`;
  };
  return (
    <Dialog
      title={`Delete ${group}`}
      action="Delete the group"
      isDanger
      confirm={group}
      onSubmit={forget}
    >
      <p>
        Its position, {plural(waiting, "waiting event")} and {plural(dead, "dead letter")} are
        discarded. A worker that subscribes under this name starts at the oldest stored event.
      </p>
    </Dialog>
  );
}
