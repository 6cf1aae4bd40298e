/** The page that searches events across all topics. */
import { PageHeading } from "../../parts/layout.tsx";
import { currentUrlWith, urlParam } from "../../state/address.ts";
import { formatFilterLine } from "../../text/filter-line.ts";
import { EventList } from "./event-list.tsx";

export function EventSearchPage() {
  const id = urlParam("id");
  const alike = currentUrlWith({ id: undefined, filter: formatFilterLine({ prefix: id }) });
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
      <PageHeading title={id === undefined ? "Events of all topics" : `Events with the id ${id}`} />
      <EventList id={id} empty={empty} />
    </>
  );
}
