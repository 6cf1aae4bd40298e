/** The documents page, which lists the documents of a bucket with their fields as columns. */
import { Button, Select } from "../../parts/button.tsx";
import { open } from "../../parts/dialog.tsx";
import { Filter } from "../../parts/fields.tsx";
import { Empty, Head, Loaded, Tabs } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { go, here, link, param } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import type { Page } from "../../state/paging.ts";
import { useAnswer } from "../../state/poll.ts";
import { may } from "../../state/session.ts";
import { isJson, membersOf, objectOf } from "../../text/json-text.ts";
import { DownloadButton } from "../events/download.tsx";
import { DocumentDetails, Insert } from "./document-details.tsx";
import { filterOf, shownValue } from "./document-text.ts";
import { Indexes } from "./indexes.tsx";
import { findPage } from "./find.ts";

const COLUMNS = 7;
const CELL_CHARACTERS = 120;

type Fields = ReadonlyMap<string, string>;

export function Documents() {
  const poll = useAnswer("listBuckets", {}, 10_000);
  const names = poll.value?.buckets.map(({ name }) => name) ?? [];
  const bucket = param("bucket") ?? names[0];
  return (
    <>
      <Head title="Documents">
        {bucket !== undefined && (
          <Select
            label="Bucket"
            options={names.map((name) => [name, name] as const)}
            value={bucket}
            onChange={(name) => go(link("documents", { bucket: name }))}
          />
        )}
        {may("insertDocuments") && (
          <Button shortcut={["n", "new document"]} onClick={() => open(<Insert bucket={bucket} />)}>
            New document
          </Button>
        )}
      </Head>
      <Loaded poll={poll}>
        {() =>
          bucket === undefined ? (
            <Empty>
              No buckets yet. To create one, insert a document here or with any MongoDB client.
            </Empty>
          ) : (
            <Bucket key={bucket} bucket={bucket} />
          )
        }
      </Loaded>
    </>
  );
}

function Bucket({ bucket }: { readonly bucket: string }) {
  const figure = useAnswer("getBucket", { bucket }, 10_000).value?.documents;
  const mayRead = may("postFind");
  const isIndexes = !mayRead || param("tab") === "indexes";
  const tabs = [
    { title: "Documents", figure, href: link("documents", { bucket }), isOpen: !isIndexes },
    { title: "Indexes", href: link("documents", { bucket, tab: "indexes" }), isOpen: isIndexes },
  ];
  return (
    <>
      <Tabs label="Views of the bucket" tabs={tabs.slice(mayRead ? 0 : 1)} />
      {isIndexes ? <Indexes bucket={bucket} /> : <DocumentList bucket={bucket} />}
    </>
  );
}

function idOf(fields: Fields): string {
  return fields.get("_id") ?? "";
}

function columnOf(bucket: string, name: string): Column<Fields> {
  const sort = param("sort");
  const head = (
    <a class="plain" href={here({ sort: sort === name ? `-${name}` : name })}>
      {name}
      {sort === name ? " ↑" : sort === `-${name}` && " ↓"}
    </a>
  );
  const cell = (fields: Fields) => {
    const text = shownValue(fields.get(name)).slice(0, CELL_CHARACTERS);
    if (name !== "_id") return text;
    return (
      <a class="mono" href={here({ bucket, id: idOf(fields) })}>
        {text || '""'}
      </a>
    );
  };
  return { title: name, head, cell };
}

function DocumentList({ bucket }: { readonly bucket: string }) {
  const [line = "", sort, id] = ["filter", "sort", "id"].map(param);
  const read = async (
    after: string | undefined,
    pageSize: number,
    signal?: AbortSignal,
  ): Promise<Page<string>> => {
    const filter = filterOf(line);
    if (!isJson(filter)) throw new Error("The filter is not JSON");
    const order = sort && {
      sort: objectOf([[sort.replace(/^-/, ""), sort.startsWith("-") ? "-1" : "1"]]),
    };
    return findPage(bucket, { after, pageSize, query: { filter, ...order } }, signal);
  };
  const pages = usePages(["documents", bucket, line, sort], async (after, signal) => {
    const { items, next } = await read(after, 100, signal);
    return { items: items.map(membersOf), next };
  });
  const names = new Set(
    pages.state.value.items.slice(0, 100).flatMap((fields) => [...fields.keys()]),
  );
  const columns = [...names]
    .slice(0, id === undefined ? COLUMNS : 3)
    .map((name) => columnOf(bucket, name));
  return (
    <>
      <div class="toolbar">
        <Filter
          label="Filter documents"
          name="filter"
          example={'city=Rome age>30   or   {"tags": {"$size": 2}}'}
        />
        <DownloadButton name={bucket} load={(after) => read(after, 1000)} />
      </div>
      <div class={id && "columns"}>
        <div>
          <PagedTable
            label="Documents"
            kind="data"
            pages={pages}
            columns={columns}
            keyOf={idOf}
            isOpen={(fields) => idOf(fields) === id}
            empty={line ? "No document matches." : "The bucket is empty."}
          />
        </div>
        {id && <DocumentDetails key={id} bucket={bucket} id={id} />}
      </div>
    </>
  );
}
