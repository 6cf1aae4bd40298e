/** Shows the table of shards if the database is sharded. */
import { callApi } from "../../api/call.ts";
import type { Shards } from "../../api/schemas.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, openDialog } from "../../parts/dialog.tsx";
import { Section } from "../../parts/layout.tsx";
import { Table } from "../../parts/table.tsx";
import type { Column } from "../../parts/table.tsx";
import { hasPermission } from "../../state/session.ts";
import { formatCount, formatBytes } from "../../text/numbers.ts";

type Shard = Shards["shards"][number];

export function ShardTable({ status }: { readonly status: Shards | undefined }) {
  const { shards = [], isMoving, problem, replicas } = status ?? {};
  if (shards.length === 0) return null;
  const columns: readonly (Column<Shard> | false)[] = [
    { title: "Shard", cell: ({ shard }) => <b>{shard}</b> },
    { title: "State", cell: ({ isUp }) => (isUp ? "up" : <span class="bad">down</span>) },
    shards.some(({ leader }) => leader) && { title: "Leader", cell: ({ leader }) => leader },
    replicas !== undefined && {
      title: "Stored on",
      cell: ({ holders, behind = [] }) => (
        <span class={holders && holders.length - behind.length < replicas ? "bad" : undefined}>
          {holders?.map((node) => (behind.includes(node) ? `${node} (behind)` : node)).join(", ") ??
            "all nodes"}
        </span>
      ),
    },
    {
      title: "Slots",
      kind: "number",
      cell: ({ slots, plannedSlots }) =>
        slots === plannedSlots
          ? formatCount(slots)
          : `${formatCount(slots)} → ${formatCount(plannedSlots)}`,
    },
    { title: "Keys", kind: "number", cell: ({ keys }) => keys !== undefined && formatCount(keys) },
    { title: "Topics", kind: "number", cell: ({ topics }) => formatCount(topics) },
    {
      title: "On disk",
      kind: "number",
      cell: ({ diskBytes }) => diskBytes !== undefined && formatBytes(diskBytes),
    },
  ];
  return (
    <Section title={isMoving ? "Shards, moving" : "Shards"}>
      {problem !== undefined && <p class="problem">{problem}</p>}
      {shards.flatMap(({ shard, problems = [] }) => {
        return problems.map((text) => (
          <p class="problem">
            Shard {shard}: {text}
          </p>
        ));
      })}
      <Table label="Shards" columns={columns} rows={shards} />
      {hasPermission("addShards") && (
        <Button onClick={() => openDialog(<Add />)}>Add a shard…</Button>
      )}
    </Section>
  );
}

function Add() {
  const add = async (): Promise<string> => {
    await callApi("addShards", { body: { count: 1 } });
    return "Data is moving to the new shard";
  };
  return (
    <Dialog title="Add a shard" action="Add" onSubmit={add}>
      <p>The new shard gets its share of the keys and points.</p>
    </Dialog>
  );
}
