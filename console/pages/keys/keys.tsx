/** The key browser, which lists the keys under a prefix like a directory. */
import { call } from "../../api/call.ts";
import type { Answer } from "../../api/call.ts";
import { taskPermission } from "../../api/tasks.ts";
import { Button } from "../../parts/button.tsx";
import { open } from "../../parts/dialog.tsx";
import { Filter } from "../../parts/fields.tsx";
import { Head } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { Distance } from "../../parts/time.tsx";
import { here, link, param } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import { useAnswer } from "../../state/poll.ts";
import { may, mayRun } from "../../state/session.ts";
import { escaped } from "../../text/bytes.ts";
import { plural, size } from "../../text/figures.ts";
import { TaskDialog } from "../server/task-dialog.tsx";
import { ActiveTasks } from "../server/tasks.tsx";
import { collectionTypes } from "./collection-types.ts";
import { KeyDetails, SetKey } from "./key-details.tsx";

const SEPARATOR = ":";

type Item = Answer<"listKeys">["items"][number];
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
        <a class="mono plain" href={here({ key: name })}>
          {name || "(empty)"}
        </a>
      ) : (
        <a class="mono" href={link("keys", { prefix: name })}>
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
      return item && (nouns ? plural(item.size, ...nouns) : size(item.size));
    },
  },
  {
    title: "Expires",
    kind: "number",
    cell: ({ item }) => item && <Distance at={item.expiresAt} />,
  },
];

export function Keys() {
  const prefix = param("prefix") ?? "";
  const pages = usePages<Row>(["keys", prefix], async (after, signal) => {
    const { levels, items, next } = await call(
      "listKeys",
      { prefix, separator: SEPARATOR, after, limit: 100 },
      signal,
    );
    const keys = items.map((item) => ({
      item,
      name: escaped(item.key ?? { base64: item.keyBase64 ?? "" }),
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
    param("key") ??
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
      <Head title="Keys">
        {prefix !== "" && may(taskPermission("delete-keys")) && (
          <Button kind="danger" onClick={() => open(remove)}>
            Delete by prefix…
          </Button>
        )}
        {mayRun("set") && (
          <Button
            shortcut={["n", "new key"]}
            onClick={() => open(<SetKey prefix={escaped(prefix)} />)}
          >
            New key
          </Button>
        )}
      </Head>
      <ActiveTasks actions={["delete-keys"]} />
      <div class="columns">
        <div>
          <Filter label="Keys that begin with" name="prefix" resets={{ key: undefined }} />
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
      <a href={link("keys")}>All</a>
      {parts.map((part, at) => (
        <>
          {" "}
          /{" "}
          <a href={link("keys", { prefix: parts.slice(0, at + 1).join(SEPARATOR) + SEPARATOR })}>
            {part}
            {SEPARATOR}
          </a>
        </>
      ))}
    </p>
  );
}

function Neighbours({ prefix }: { readonly prefix: string }) {
  const { before, behind } = useAnswer("listKeys", { prefix, limit: 1 }, Infinity).value ?? {};
  if (prefix === "") return <>There is no key in this namespace. Any Redis client can set one.</>;
  const near = [before, behind].filter((name) => name !== undefined);
  return (
    <>
      No key begins with <code>{prefix}</code>. {near.length > 0 && "Nearest keys: "}
      <span class="tags">
        {near.map((name) => (
          <a class="mono" href={link("keys", { prefix: name })}>
            {name}
          </a>
        ))}
      </span>
    </>
  );
}
