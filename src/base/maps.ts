/** Maps whose entries are created on first use. Their values must not be undefined. */

/** A Map or a WeakMap. */
interface MapLike<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** Returns the value at `key`, first storing the result of `create` if the key is missing. */
export function getOrCreate<K, V>(map: MapLike<K, V>, key: K, create: () => NoInfer<V>): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = create()));
  return value;
}

/** Appends `item` to the list at `key`. */
export function pushToMapList<K, Item>(lists: Map<K, Item[]>, key: K, item: NoInfer<Item>): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** Caches the results of `compute`. The cache is emptied when it would exceed `entriesMax`. */
export function memoize<V>(entriesMax: number, compute: (key: string) => V): (key: string) => V {
  const cache = new Map<string, V>();
  return (key) => {
    let value = cache.get(key);
    if (value === undefined) {
      value = compute(key);
      if (cache.size >= entriesMax) cache.clear();
      cache.set(key, value);
    }
    return value;
  };
}
