/** The "Go to" dialog: a search box that jumps to any screen, topic, group or search. */
import { useSignal } from "@preact/signals";
import { closeDialog, Modal } from "../parts/dialog.tsx";
import { matchesFilterText } from "../parts/fields.tsx";
import { navigate, pageUrl } from "../state/address.ts";
import { useApiPoll } from "../state/poll.ts";
import { hasPermission } from "../state/session.ts";
import { formatFilterLine } from "../text/filter-line.ts";
import { allowedScreens } from "./screens.ts";

const NAMES_MAX = 8;
const SEARCH_CHARACTERS = 100;

type Found = readonly [kind: string, name: string, href: string];

export function GoToDialog() {
  const text = useSignal("");
  const chosen = useSignal(0);
  const found = useFound(text.value.trim());
  const take = ([, , href]: Found): void => {
    closeDialog();
    navigate(href);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const each = found[chosen.value];
    if (step !== undefined) chosen.value = (chosen.value + step + found.length) % found.length;
    else if (event.key === "Enter" && each !== undefined) take(each);
    else return;
    event.preventDefault();
  };
  const onInput = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    text.value = currentTarget.value;
    chosen.value = 0;
  };
  return (
    <Modal title="Go to">
      <input
        class="filter"
        role="combobox"
        aria-label="Topic, event, key or screen"
        aria-expanded="true"
        aria-controls="found"
        aria-activedescendant={`found-${chosen.value}`}
        spellcheck={false}
        onInput={onInput}
        onKeyDown={onKeyDown}
      />
      <ul id="found" class="found" role="listbox" aria-label="Results">
        {found.map((each, at) => (
          <li
            id={`found-${at}`}
            role="option"
            aria-selected={at === chosen.value}
            onClick={() => take(each)}
          >
            <span>{each[1]}</span> <span class="dim">{each[0]}</span>
          </li>
        ))}
      </ul>
    </Modal>
  );
}

function useFound(text: string): Found[] {
  const topics = useApiPoll("listTopics", {}, Infinity).value?.topics ?? [];
  const groups = useApiPoll("listGroups", {}, Infinity).value?.groups ?? [];
  const buckets = useApiPoll("listBuckets", {}, Infinity).value?.buckets ?? [];
  const search = { search: text.slice(0, SEARCH_CHARACTERS) || undefined, limit: 50 };
  const schedules = useApiPoll("listSchedules", search, Infinity).value?.schedules ?? [];
  const screens = allowedScreens().map(([name, { title }]): Found => [
    "screen",
    title,
    pageUrl(name),
  ]);
  if (text === "") return screens;
  const names = [
    ...screens,
    ...topics.map(({ topic }): Found => ["topic", topic, pageUrl("topic", { topic })]),
    ...groups.map(({ topic, group }): Found => [
      `group of ${topic}`,
      group,
      pageUrl("group", { topic, group }),
    ]),
    ...schedules.map(({ topic, name }): Found => [
      `schedule of ${topic}`,
      name,
      pageUrl("schedules", { search: name, of: topic, name }),
    ]),
    ...buckets.map(({ name: bucket }): Found => [
      "bucket",
      bucket,
      pageUrl("documents", { bucket }),
    ]),
  ];
  const searches: readonly (Found | false)[] = [
    hasPermission("searchEvents") && ["event with this id", text, pageUrl("search", { id: text })],
    hasPermission("searchEvents") && [
      "events with this id prefix",
      text,
      pageUrl("search", { filter: formatFilterLine({ prefix: text }) }),
    ],
    hasPermission("searchEvents") && [
      "events with this text or tag",
      text,
      pageUrl("search", { filter: text }),
    ],
    hasPermission("listKeys") && ["keys", text, pageUrl("keys", { prefix: text })],
    hasPermission("listSchedules") && ["schedules", text, pageUrl("schedules", { search: text })],
  ];
  const matching = names
    .filter(([, name]) => matchesFilterText(text, name))
    .sort((a, b) => a[1].length - b[1].length);
  return [...matching.slice(0, NAMES_MAX), ...searches.filter((each) => each !== false)];
}
