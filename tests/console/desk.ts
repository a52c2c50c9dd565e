/** Members, their consoles in a browser, and somebody else who works with the same data. */

import { spawn } from "node:child_process";
import { mkdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect, type Etcd } from "@etcd-ts/client";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { ourServer } from "../../harness/checks/comparison.js";
import { Trio } from "../../harness/measurement/trio.js";
import { type CertificateFiles, Member, splitCommand } from "../../harness/member.js";
import { freePort } from "../../harness/ports.js";
import { startChromium } from "../../harness/programs/chromium.js";
import { foreignPrograms } from "../../harness/repository.js";

export interface OpenOptions extends BrowserContextOptions {
  /** Whose page it is; the first one's unless told. */
  readonly member?: Member | undefined;
}

export class Desk {
  /** Where the console is, when members have none. */
  #front: string | undefined;
  #scheme = "http";
  /** The first one leads. */
  readonly members: readonly [Member, ...Member[]];
  readonly other: Etcd;
  /** What went wrong in pages without anybody being told: exceptions, refused scripts, requests to other hosts. */
  readonly complaints: string[] = [];
  readonly #browser: Browser;
  readonly #closers: (() => unknown)[] = [];

  private constructor(members: readonly [Member, ...Member[]], browser: Browser) {
    this.members = members;
    this.#browser = browser;
    this.other = connect(members.map(({ endpoint }) => endpoint));
  }

  static start(flags: readonly string[] = []): Promise<Desk> {
    return Desk.#start(async () => [
      await Member.start({ name: "console", command: splitCommand(ourServer), flags: ["--memory", ...flags] }),
    ]);
  }

  static startThree(flags: readonly string[] = []): Promise<Desk> {
    return Desk.#start(() => startThree(splitCommand(ourServer), flags));
  }

  /** One or three members of Go etcd, and `etcd console` in front of them. */
  static async startGo(count: 1 | 3 = 1): Promise<Desk> {
    const command = [join(foreignPrograms, "etcd")];
    const desk = await Desk.#start(async () =>
      count === 3 ? startThree(command) : [await Member.start({ name: "console", command })],
    );
    return Desk.#addFront(desk);
  }

  /**
   * One member that serves TLS with a certificate that signs itself. Go etcd gets `etcd console` in front of it.
   * `other` cannot reach it.
   */
  static async startOverTls(kind: "ours" | "Go", tls: CertificateFiles, flags: readonly string[]): Promise<Desk> {
    const command = kind === "Go" ? [join(foreignPrograms, "etcd")] : splitCommand(ourServer);
    const desk = await Desk.#start(async () => [await Member.start({ name: "console", command, tls, flags })]);
    desk.#scheme = "https";
    return kind === "Go" ? Desk.#addFront(desk, [`--cacert=${tls.certificate}`]) : desk;
  }

  /** Three of our members, and `etcd console` in front of them. */
  static async startThreeWithFront(flags: readonly string[] = []): Promise<Desk> {
    return Desk.#addFront(await Desk.startThree(flags));
  }

  static async #addFront(desk: Desk, more: readonly string[] = []): Promise<Desk> {
    const address = `127.0.0.1:${await freePort()}`;
    const [program = "", ...words] = splitCommand(ourServer);
    const endpoints = desk.members.map(({ endpoint }) => `${desk.#scheme}://${endpoint}`);
    // The leader last, so that it has to be found.
    const flags = [`--endpoints=${endpoints.reverse().join()}`, `--listen-addr=${address}`, ...more];
    const child = spawn(program, [...words, "console", ...flags], { stdio: ["ignore", "inherit", "pipe"] });
    desk.#closers.push(() => child.kill());
    desk.#front = address;
    for await (const line of createInterface({ input: child.stderr })) {
      if (line.includes("the console is ready")) return desk;
    }
    await desk.close();
    throw new Error("etcd console has ended");
  }

  static async #start(startMembers: () => Promise<readonly [Member, ...Member[]]>): Promise<Desk> {
    const members = await startMembers();
    try {
      return new Desk(members, await startChromium());
    } catch (error) {
      await Promise.all(members.map((member) => member.close()));
      throw error;
    }
  }

  /** `address` is what stands behind `/console/`. */
  async open(address = "", { member = this.members[0], ...options }: OpenOptions = {}): Promise<Page> {
    const origin = this.#front === undefined ? `${this.#scheme}://${member.endpoint}` : `http://${this.#front}`;
    const context = await this.#browser.newContext({ viewport: { width: 1440, height: 900 }, ...options });
    context.setDefaultTimeout(15_000);
    const page = await context.newPage();
    page.on("pageerror", (error) => this.complaints.push(String(error.stack)));
    page.on("console", (message) => {
      // Browsers also note each answer that is an error, which the page itself shows.
      const isAnswer = message.text().startsWith("Failed to load resource");
      if (message.type() === "error" && !isAnswer) this.complaints.push(message.text());
    });
    page.on("request", (request) => {
      if (!/^(blob|data):/.test(request.url()) && !request.url().startsWith(`${origin}/`)) {
        this.complaints.push(`asked ${request.url()}`);
      }
    });
    await page.goto(`${origin}/console/${address}`);
    return page;
  }

  async close(): Promise<void> {
    this.other.close();
    for (const close of this.#closers) close();
    await this.#browser.close();
    await Promise.all(this.members.map((member) => member.close()));
  }
}

/** The first one leads. */
async function startThree(
  command: readonly string[],
  flags: readonly string[] = [],
): Promise<readonly [Member, ...Member[]]> {
  const trio = await Trio.start({ name: "console", command, flags });
  return [trio.leader, ...trio.followers];
}

export function memberRow(page: Page, name: string): Locator {
  return page.getByRole("row").filter({ has: page.getByRole("rowheader", { name }) });
}

/** The text of the file that the page hands out after `action`. */
export async function downloaded(page: Page, action: () => Promise<void>): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent("download"), action()]);
  return readFile(await file.path(), "utf8");
}

const axePath = createRequire(import.meta.url).resolve("axe-core/axe.min.js");

/** What hinders people who see, hear or move otherwise, by WCAG 2.2 AA and good practice; with the elements concerned. */
export async function hindrances(page: Page): Promise<readonly string[]> {
  // As a value and not as a script of the page, which the page's policy would refuse.
  await page.evaluate(`${await readFile(axePath, "utf8")}; undefined`);
  return page.evaluate(`axe.run().then(({ violations }) =>
    violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => id + ": " + html + " " + failureSummary)))`);
}

/** The text of the outcome that has the focus and lies wholly in the window; empty if there is none. */
export function shownOutcome(page: Page): Promise<string> {
  return page.evaluate(`(() => {
    const outcome = document.activeElement.closest(".outcome");
    if (outcome === null) return "";
    const { left, top, bottom } = outcome.getBoundingClientRect();
    const isSeen = [top + 2, bottom - 2].every((y) => outcome.contains(document.elementFromPoint(left + 8, y)));
    return isSeen ? outcome.textContent : "";
  })()`);
}

/** Set CONSOLE_SCREENSHOTS to a directory to look at each state. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const directory = process.env["CONSOLE_SCREENSHOTS"];
  if (directory === undefined) return;
  await mkdir(directory, { recursive: true });
  await page.screenshot({ path: `${directory}/${name}.png` });
}
