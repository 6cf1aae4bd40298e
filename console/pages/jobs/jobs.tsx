/** The page that lists jobs, which are the events of all topics except those of workflows. */
import { Select } from "../../parts/button.tsx";
import { PageHeading, Tabs } from "../../parts/layout.tsx";
import { currentUrlWith, replaceUrl, urlParam } from "../../state/address.ts";
import { useApiPoll } from "../../state/poll.ts";
import { workflowOfTopic } from "../../text/job-names.ts";
import { sum } from "../../text/numbers.ts";
import { EventList } from "../events/event-list.tsx";

/** Each state is also the name of a topic's count, except for "done". */
const tabs = [
  ["All", undefined],
  ["Due later", "pending"],
  ["Waiting", "waiting"],
  ["Running", "out"],
  ["Failed", "dead"],
  ["Done", "done"],
] as const;

const isJob = ({ topic }: { readonly topic: string }) => workflowOfTopic(topic) === undefined;

export function Jobs() {
  const topic = urlParam("topic");
  const state = tabs.find(([, each]) => each === urlParam("state"))?.[1];
  const topics = useApiPoll("listTopics", {}).value?.topics.filter(isJob);
  const chosen = topics?.filter((each) => each.topic === (topic ?? each.topic));
  const options = topics?.map((each) => [each.topic, each.topic] as const) ?? [];
  return (
    <>
      <PageHeading title="Jobs">
        <Select
          label="Job type"
          options={[["", "All job types"], ...options]}
          value={topic ?? ""}
          onChange={(name) => replaceUrl(currentUrlWith({ topic: name }))}
        />
      </PageHeading>
      <Tabs
        label="State of the jobs"
        tabs={tabs.map(([title, each]) => ({
          title,
          href: currentUrlWith({ state: each }),
          isOpen: each === state,
          figure:
            chosen && each && each !== "done"
              ? sum(chosen.map((row) => row[each] ?? 0))
              : undefined,
        }))}
      />
      <EventList topic={topic} state={state} isListed={isJob} empty="No jobs." />
    </>
  );
}
