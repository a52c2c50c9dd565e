/** Where in the page somebody is, as the address behind `#` says it: addresses can be kept and sent to others. */

import { type ByteText, parseKey, showKey } from "./basics/bytes.js";
import { Cell } from "./basics/cell.js";

export type Place =
  /** `at`: as it was at that revision; undefined = now. */
  | { readonly page: "folder"; readonly prefix: ByteText; readonly at?: number | undefined }
  | { readonly page: "key"; readonly key: ByteText; readonly at?: number | undefined }
  /** A key to be written; `prefix` is what its name begins with. */
  | { readonly page: "new"; readonly prefix: ByteText }
  | { readonly page: "live"; readonly prefix: ByteText }
  | { readonly page: "leases" }
  | { readonly page: "cluster" }
  | { readonly page: "load" }
  | { readonly page: "access" };

export const home: Place = { page: "folder", prefix: "" };

export function addressOf(place: Place): string {
  switch (place.page) {
    case "folder":
    case "new":
    case "live":
      return `#/${place.page}/${written(place.prefix)}${"at" in place ? atOf(place) : ""}`;
    case "key":
      return `#/key/${written(place.key)}${atOf(place)}`;
    default:
      return `#/${place.page}`;
  }
}

function atOf({ at }: { readonly at?: number | undefined }): string {
  return at === undefined ? "" : `?at=${at}`;
}

/** What keys are made of mostly stays readable. */
function written(key: ByteText): string {
  return encodeURIComponent(showKey(key)).replaceAll("%2F", "/").replaceAll("%3A", ":").replaceAll("%40", "@");
}

export function placeOf(address: string): Place {
  const [, page = "", path = "", at] = /^#\/(\w+)(?:\/([^?]*))?(?:\?at=(\d+))?$/.exec(address) ?? [];
  const key = keyIn(path);
  const revision = at === undefined ? {} : { at: Number(at) };
  switch (page) {
    case "folder":
      return { page, prefix: key, ...revision };
    case "key":
      return { page, key, ...revision };
    case "new":
    case "live":
      return { page, prefix: key };
    case "leases":
    case "cluster":
    case "load":
    case "access":
      return { page };
    default:
      return home;
  }
}

function keyIn(path: string): ByteText {
  try {
    return parseKey(decodeURIComponent(path));
  } catch {
    return "";
  }
}

/** The place of this page, in step with the browser's address and its way back. */
export class Whereabouts {
  readonly place: Cell<Place>;

  constructor() {
    this.place = new Cell(placeOf(location.hash));
    addEventListener("hashchange", () => {
      this.place.value = placeOf(location.hash);
    });
  }

  /** `replace`: the way back leads past the place that is left. */
  go(place: Place, { replace = false }: { readonly replace?: boolean } = {}): void {
    const address = addressOf(place);
    if (address === location.hash) return;
    if (replace) history.replaceState(null, "", address);
    else history.pushState(null, "", address);
    this.place.value = place;
  }
}
