/** The documents page, which lists the documents of a bucket with their fields as columns. */
import { Button, Select } from "../../parts/button.tsx";
import { openDialog } from "../../parts/dialog.tsx";
import { FilterInput } from "../../parts/fields.tsx";
import { EmptyState, PageHeading, PollResult, Tabs } from "../../parts/layout.tsx";
import { PagedTable } from "../../parts/paged-table.tsx";
import type { Column } from "../../parts/table.tsx";
import { navigate, currentUrlWith, pageUrl, urlParam } from "../../state/address.ts";
import { usePages } from "../../state/paging.ts";
import type { Page } from "../../state/paging.ts";
import { useApiPoll } from "../../state/poll.ts";
import { hasPermission } from "../../state/session.ts";
import { isJson, splitJsonMembers, buildJsonObject } from "../../text/json-text.ts";
import { DownloadButton } from "../events/download.tsx";
import { DocumentDetails, InsertDocumentDialog } from "./document-details.tsx";
import { parseDocumentFilter, formatCellValue } from "./document-text.ts";
import { Indexes } from "./indexes.tsx";
import { findPage } from "./find.ts";

const COLUMNS = 7;
const CELL_CHARACTERS = 120;

type Fields = ReadonlyMap<string, string>;

export function Documents() {
  const poll = useApiPoll("listBuckets", {}, 10_000);
  const names = poll.value?.buckets.map(({ name }) => name) ?? [];
  const bucket = urlParam("bucket") ?? names[0];
  return (
    <>
      <PageHeading title="Documents">
        {bucket !== undefined && (
          <Select
            label="Bucket"
            options={names.map((name) => [name, name] as const)}
            value={bucket}
            onChange={(name) => navigate(pageUrl("documents", { bucket: name }))}
          />
        )}
        {hasPermission("insertDocuments") && (
          <Button
            shortcut={["n", "new document"]}
            onClick={() => openDialog(<InsertDocumentDialog bucket={bucket} />)}
          >
            New document
          </Button>
        )}
      </PageHeading>
      <PollResult poll={poll}>
        {() =>
          bucket === undefined ? (
            <EmptyState>
              No buckets yet. To create one, insert a document here or with any MongoDB client.
            </EmptyState>
          ) : (
            <Bucket key={bucket} bucket={bucket} />
          )
        }
      </PollResult>
    </>
  );
}

function Bucket({ bucket }: { readonly bucket: string }) {
  const figure = useApiPoll("getBucket", { bucket }, 10_000).value?.documents;
  const mayRead = hasPermission("postFind");
  const isIndexes = !mayRead || urlParam("tab") === "indexes";
  const tabs = [
    { title: "Documents", figure, href: pageUrl("documents", { bucket }), isOpen: !isIndexes },
    { title: "Indexes", href: pageUrl("documents", { bucket, tab: "indexes" }), isOpen: isIndexes },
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
  const sort = urlParam("sort");
  const head = (
    <a class="plain" href={currentUrlWith({ sort: sort === name ? `-${name}` : name })}>
      {name}
      {sort === name ? " ↑" : sort === `-${name}` && " ↓"}
    </a>
  );
  const cell = (fields: Fields) => {
    const text = formatCellValue(fields.get(name)).slice(0, CELL_CHARACTERS);
    if (name !== "_id") return text;
    return (
      <a class="mono" href={currentUrlWith({ bucket, id: idOf(fields) })}>
        {text || '""'}
      </a>
    );
  };
  return { title: name, head, cell };
}

function DocumentList({ bucket }: { readonly bucket: string }) {
  const [line = "", sort, id] = ["filter", "sort", "id"].map(urlParam);
  const read = async (
    after: string | undefined,
    pageSize: number,
    signal?: AbortSignal,
  ): Promise<Page<string>> => {
    const filter = parseDocumentFilter(line);
    if (!isJson(filter)) throw new Error("The filter is not JSON");
    const order = sort && {
      sort: buildJsonObject([[sort.replace(/^-/, ""), sort.startsWith("-") ? "-1" : "1"]]),
    };
    return findPage(bucket, { after, pageSize, query: { filter, ...order } }, signal);
  };
  const pages = usePages(["documents", bucket, line, sort], async (after, signal) => {
    const { items, next } = await read(after, 100, signal);
    return { items: items.map(splitJsonMembers), next };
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
        <FilterInput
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
