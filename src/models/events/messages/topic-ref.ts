/**
 * Defines how operations refer to a topic: by a plain name in the namespace "global", or by a name
 * and a namespace id. Topics with the same name in different namespaces are unrelated.
 */

/** The id of the namespace "global". */
export const GLOBAL_TOPIC_NAMESPACE_ID = 0;

export interface NamespacedTopicRef {
  readonly namespaceId: number;
  readonly name: string;
}

export type TopicRef = string | NamespacedTopicRef;

/** A request type whose `topic` may also include a namespace. */
export type WithTopicRef<Request extends { readonly topic: string }> = Omit<Request, "topic"> & {
  readonly topic: TopicRef;
};

/** Returns a reference to the topic, which is just its name in the namespace "global". */
export function topicRef(namespaceId: number, name: string): TopicRef {
  return namespaceId === GLOBAL_TOPIC_NAMESPACE_ID ? name : { namespaceId, name };
}

export function topicRefName(topic: TopicRef): string {
  return typeof topic === "object" ? topic.name : topic;
}

export function topicRefNamespaceId(topic: TopicRef): number {
  return typeof topic === "object" ? topic.namespaceId : GLOBAL_TOPIC_NAMESPACE_ID;
}
