/** How the acknowledgements and rejections of a transaction take part in its sliced commit. */
import type { EventsModel } from "../../models/events/events-model.ts";
import type { TopicName } from "../../models/events/topic-holds.ts";

/** So few outcomes take little time in the commit itself. */
const UNSLICED_OUTCOMES_MAX = 16;

/** For each call, the id of the delivery whose outcome it stores. */
type DeliveryIds = readonly (string | undefined)[];

/**
 * Returns the positions of the calls that run in slices. A few outcomes at either end are left out,
 * so that a handler's long commit does not hold up the other jobs of the handler's topic.
 */
export function slicedRangeOf(
  model: EventsModel,
  deliveryIds: DeliveryIds,
  named: readonly TopicName[],
): { readonly from: number; readonly to: number } {
  const { length } = deliveryIds;
  const from = deliveryIds.indexOf(undefined);
  if (from < 0) return { from: 0, to: length };
  const to = deliveryIds.lastIndexOf(undefined) + 1;
  const mayAffectOthers = (id: string | undefined): boolean => {
    const topic = id === undefined ? undefined : model.responses.topicOf(id);
    if (topic === undefined) return false;
    const isNamed = named.some(
      ([space, name]) => space === topic.namespaceId && name === topic.name,
    );
    // The end of a child can release a join or wake a run in any topic.
    return isNamed || model.results.reportsEnds(topic);
  };
  const slicesFirst =
    from > UNSLICED_OUTCOMES_MAX || deliveryIds.slice(0, from).some(mayAffectOthers);
  return { from: slicesFirst ? 0 : from, to: length - to > UNSLICED_OUTCOMES_MAX ? length : to };
}

/** Keeps the deliveries from timing out until the returned function is called. */
export function suspendTimeouts(model: EventsModel, deliveryIds: DeliveryIds): () => void {
  const { open } = model.dispatcher;
  const deliveries = deliveryIds.flatMap((id) => (id === undefined ? [] : (open.find(id) ?? [])));
  for (const delivery of deliveries) delivery.slicedCommits++;
  return () => {
    for (const delivery of deliveries) delivery.slicedCommits--;
  };
}
