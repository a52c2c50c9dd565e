/** Streams that wait for the same thing, in order. A stream is in one queue at most, and leaves it at no cost. */
import type { Http2Stream } from "./stream.js";

export class StreamQueue {
  first: Http2Stream | undefined;
  #last: Http2Stream | undefined;

  /** The stream must be in no queue. */
  push(stream: Http2Stream): void {
    const last = this.#last;
    stream.queue = this;
    stream.previousQueued = last;
    if (last === undefined) this.first = stream;
    else last.nextQueued = stream;
    this.#last = stream;
  }

  /** As `push`, ahead of all others. */
  unshift(stream: Http2Stream): void {
    const { first } = this;
    stream.queue = this;
    stream.nextQueued = first;
    if (first === undefined) this.#last = stream;
    else first.previousQueued = stream;
    this.first = stream;
  }

  /** The stream must be in this queue. */
  remove(stream: Http2Stream): void {
    const { previousQueued, nextQueued } = stream;
    if (previousQueued === undefined) this.first = nextQueued;
    else previousQueued.nextQueued = nextQueued;
    if (nextQueued === undefined) this.#last = previousQueued;
    else nextQueued.previousQueued = previousQueued;
    stream.queue = undefined;
    stream.previousQueued = undefined;
    stream.nextQueued = undefined;
  }
}
