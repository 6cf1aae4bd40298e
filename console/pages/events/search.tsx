/** The page that searches events across all topics. */
import { Head } from "../../parts/layout.tsx";
import { here, param } from "../../state/address.ts";
import { filterLine } from "../../text/filter-line.ts";
import { EventList } from "./event-list.tsx";

export function Search() {
  const id = param("id");
  const alike = here({ id: undefined, filter: filterLine({ prefix: id }) });
  const empty =
    id === undefined ? (
      "No event is stored."
    ) : (
      <>
        No event has this id. <a href={alike}>Search by id prefix</a>
      </>
    );
  return (
    <>
      <Head title={id === undefined ? "Events of all topics" : `Events with the id ${id}`} />
      <EventList id={id} empty={empty} />
    </>
  );
}
