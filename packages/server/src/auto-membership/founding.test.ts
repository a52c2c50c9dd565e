import { expect, test } from "vitest";
import { completedFounding, nextFoundingStep, survivorUrls } from "./founding.js";

const waiting = (name, more = {}) => ({
  ...{ kind: "waiting", url: `http://${name}:1`, id: name, name, peerUrls: [`http://${name}:1`] },
  ...{ clusterSize: 2, isEmpty: true, settings: "same", ...more },
});
const founding = { initialCluster: "a=http://a:1,b=http://b:1", ids: ["a", "b"] };
const [a, b] = [waiting("a", { agreed: founding }), waiting("b", { agreed: founding })];

test("a founder agrees first, and founds once all have agreed to the same", () => {
  expect(nextFoundingStep(waiting("a"), [waiting("a"), b])).toEqual({ kind: "agree", founding });
  expect(nextFoundingStep(a, [a, waiting("b")]).kind).toBe("wait");
  expect(nextFoundingStep(a, [a, b])).toEqual({ kind: "found", founding });
});

test("a founder that was wiped after it agreed makes all agree anew", () => {
  const step = nextFoundingStep(a, [a, waiting("b", { id: "bb" })]);
  expect(step).toMatchObject({ kind: "agree", founding: { ids: ["a", "bb"] } });
});

test.each([
  [{ kind: "silent", error: "timeout" }, "does not respond: timeout"],
  [{ kind: "unmanaged" }, "runs without --join"],
  [{ kind: "starting" }, "belongs to a cluster"],
  [{ isEmpty: false }, "holds the files of a former member"],
  [{ settings: "other" }, "has other settings"],
  [{ name: "a" }, "has the name of another founder"],
  [{ peerUrls: ["http://c:1"] }, "does not have that URL"],
  [{ peerUrls: ["http://a:1", "http://b:1"] }, "advertises a URL of another founder"],
])("nobody founds beside a founder with %j", (change, reason) => {
  expect(nextFoundingStep(a, [a, { ...b, ...change }]).reason).toContain(`founder http://b:1 ${reason}`);
});

test("only a listed founder founds, and only the disk that agreed follows a completed founding", () => {
  expect(nextFoundingStep(waiting("c", { agreed: founding }), [a, b]).kind).toBe("wait");
  const contacts = [{ kind: "starting", url: a.url, founding }];
  expect(completedFounding(b, contacts)).toBe(founding);
  expect(completedFounding(waiting("b", { id: "bb" }), contacts)).toBeUndefined();
});

test("a URL at which there were a member's files counts until it is seen empty", () => {
  const contacts = [
    { kind: "member", url: "http://c:1" },
    waiting("d", { isEmpty: false }),
    { kind: "silent", url: "http://e:1" },
    { kind: "silent", url: "http://f:1" },
    waiting("g"),
  ];
  expect(survivorUrls(["http://e:1", "http://g:1"], contacts)).toEqual(["http://e:1", "http://c:1", "http://d:1"]);
});

test("nobody founds if a founder's second URL is that of another founder", () => {
  expect(nextFoundingStep(a, [{ ...a, peerUrls: [a.url, b.url] }, b]).reason).toContain("a URL of another founder");
});

test("a silent founder does not hide a completed founding", () => {
  expect(completedFounding(b, [{ kind: "silent" }, { kind: "member", founding }])).toBe(founding);
});

test("settings that differ are shown without passwords", () => {
  const settings = "founders http://u:secret@a:1,http://u:secret@b:1,unix://u:secret@c:1";
  const { reason } = nextFoundingStep(a, [a, { ...b, settings }]);
  expect(reason).toMatch(/founders http:\S*a:1,http:\S*b:1,unix:\S*c:1, here same/);
  expect(reason).not.toContain("secret");
});
