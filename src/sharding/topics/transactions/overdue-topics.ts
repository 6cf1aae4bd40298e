/**
 * Stops the deliveries of a topic while an overdue transaction is prepared on it (prepared.ts). Its
 * client may already know that it has cancelled or acknowledged an event, which must not start then.
 * Other prepared transactions stop no deliveries, because a busy topic always has some.
 */
import type { EventsModel } from "../../../models/events/events-model.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { PreparedTransactionStore } from "../../transactions/prepared.ts";
import { locksTopic } from "../routing/topic-locks.ts";

export type OverdueTransactions = Pick<PreparedTransactionStore, "overdue" | "onOverdueEnded">;

export function stopOverdueTopics(model: EventsModel, prepared: OverdueTransactions): void {
  const stopped = new Set<Topic>();
  model.dispatcher.isStopped = (topic) => {
    if (prepared.overdue.size === 0 || !locksTopic([...prepared.overdue], topic.id)) return false;
    stopped.add(topic);
    return true;
  };
  prepared.onOverdueEnded = () => {
    for (const topic of stopped) model.resume(topic);
    stopped.clear();
  };
}
