/** The key browser, which lists the keys under a prefix like a directory. */
import { callApi } from "../../api/call.ts";
import type { ApiResponse } from "../../api/call.ts";
import { taskPermission } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { PageHeading } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { RelativeTime } from "../../parts/time.tsx";
import { currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission, mayRunCommand } from "../../state/session.ts";
import { escapeBytes } from "../../text/bytes.ts";
import { plural, formatBytes } from "../../text/numbers.ts";
import { TaskDialog } from "../server/task-dialog.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { CacheSummary } from "./cache.tsx";
import { collectionTypes } from "./collection-types.ts";
import { KeyDetails, SetKey } from "./key-details.tsx";

const SEPARATOR = ":";

type Item = ApiResponse<"listKeys">["items"][number];
/** A table row: either a key, which has an `item`, or a common prefix, which does not. */
interface Row {
  readonly name: string;
  readonly item?: Item;
}

const columns: readonly Column<Row>[] = [
  {
    title: "Key",
    kind: "wide",
    cell: ({ name, item }) =>
      item ? (
        <a class="mono plain" href={currentUrlWith({ key: name })}>
          {name || "(empty)"}
        </a>
      ) : (
        <a class="mono" href={pageUrl("keys", { prefix: name })}>
          {name}…
        </a>
      ),
  },
  { title: "Type", cell: ({ item }) => <span class="dim">{item?.type}</span> },
  {
    title: "Size",
    kind: "number",
    cell: ({ item }) => {
      const nouns = item && collectionTypes[item.type]?.nouns;
      return item && (nouns ? plural(item.size, ...nouns) : formatBytes(item.size));
    },
  },
  {
    title: "Expires",
    kind: "number",
    cell: ({ item }) => item && <RelativeTime at={item.expiresAt} />,
  },
];

export function Keys() {
  const prefix = urlParam("prefix") ?? "";
  const pages = usePages<Row>(["keys", prefix], async (after, signal) => {
    const { levels, items, next } = await callApi(
      "listKeys",
      { prefix, separator: SEPARATOR, after, limit: 100 },
      signal,
    );
    const keys = items.map((item) => ({
      item,
      name: escapeBytes(item.key ?? { base64: item.keyBase64 ?? "" }),
    }));
    return {
      items: [...levels.map((name) => ({ name })), ...keys].sort((a, b) =>
        a.name < b.name ? -1 : 1,
      ),
      next,
    };
  });
  // If the typed prefix is itself a key, open that key automatically.
  const key =
    urlParam("key") ??
    pages.state.value.items.find(({ item }) => prefix !== "" && item?.key === prefix)?.name;
  const remove = (
    <TaskDialog
      title={`Delete all keys that begin with ${prefix}`}
      verb="Delete"
      noun="key"
      task={{ action: "delete-keys", filter: { prefix } }}
      isDanger
    />
  );
  return (
    <>
      <PageHeading title="Keys">
        {prefix !== "" && hasPermission(taskPermission("delete-keys")) && (
          <Button kind="danger" onClick={() => openDialog(remove)}>
            Delete by prefix…
          </Button>
        )}
        {mayRunCommand("set") && (
          <Button
            shortcut={["n", "new key"]}
            onClick={() => openDialog(<SetKey prefix={escapeBytes(prefix)} />)}
          >
            New key
          </Button>
        )}
      </PageHeading>
      {hasPermission("getCache") && <CacheSummary />}
      <ActiveTasks actions={["delete-keys"]} />
      <div class="columns">
        <div>
          <FilterInput label="Keys that begin with" name="prefix" resets={{ key: undefined }} />
          <Levels prefix={prefix} />
          <PagedTable
            label="Keys"
            pages={pages}
            columns={columns}
            keyOf={({ name, item }) => `${name} ${item?.type}`}
            isOpen={({ name, item }) => item !== undefined && name === key}
            empty={<Neighbours prefix={prefix} />}
          />
        </div>
        {key !== undefined && <KeyDetails key={key} name={key} />}
      </div>
    </>
  );
}

function Levels({ prefix }: { readonly prefix: string }) {
  if (prefix === "") return null;
  const parts = prefix.split(SEPARATOR).slice(0, -1);
  return (
    <p class="crumbs">
      <a href={pageUrl("keys")}>All</a>
      {parts.map((part, at) => (
        <>
          {" "}
          /{" "}
          <a href={pageUrl("keys", { prefix: parts.slice(0, at + 1).join(SEPARATOR) + SEPARATOR })}>
            {part}
            {SEPARATOR}
          </a>
        </>
      ))}
    </p>
  );
}

function Neighbours({ prefix }: { readonly prefix: string }) {
  const { before, behind } = useApiPoll("listKeys", { prefix, limit: 1 }, Infinity).value ?? {};
  if (prefix === "") return <>There is no key in this namespace. Any Redis client can set one.</>;
  const near = [before, behind].filter((name) => name !== undefined);
  return (
    <>
      No key begins with <code>{prefix}</code>. {near.length > 0 && "Nearest keys: "}
      <span class="tags">
        {near.map((name) => (
          <a class="mono" href={pageUrl("keys", { prefix: name })}>
            {name}
          </a>
        ))}
      </span>
    </>
  );
}
