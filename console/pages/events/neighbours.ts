/**
 * Remembers the list that an event was opened from, for navigating to the next or previous event.
 */

export interface EventName {
  readonly topic: string;
  readonly id: string;
}

export const lastEventList: { events: readonly EventName[] } = { events: [] };

export function adjacentEvent({ topic, id }: EventName, step: 1 | -1): EventName | undefined {
  const at = lastEventList.events.findIndex((each) => each.topic === topic && each.id === id);
  return at < 0 ? undefined : lastEventList.events[at + step];
}
