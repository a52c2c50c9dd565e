/**
 * V8 fixes the size of a class's objects when it makes the seventh, from the layouts that are alive then. If the earlier
 * objects have been collected, as on a member that idles between its first calls, it leaves no space for fields. For the
 * life of the process each object then grows field by field, or becomes a hash table, which doubles what a call allocates.
 *
 * Source: https://v8.dev/blog/slack-tracking.
 */

const objectsBeforeLayoutIsFixed = 7;

/** A factory for a class whose constructor only assigns. Its first call makes enough objects together to fix their layout. */
export function withStableLayout<Args extends readonly unknown[], Made>(
  Class: new (...args: Args) => Made,
): (...args: Args) => Made {
  let isFixed = false;
  return (...args) => {
    if (!isFixed) {
      isFixed = true;
      const alive: Made[] = [];
      while (alive.length < objectsBeforeLayoutIsFixed) alive.push(new Class(...args));
    }
    return new Class(...args);
  };
}
