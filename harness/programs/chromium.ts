import { type Browser, chromium } from "playwright-core";

/** Starts Debian's Chromium, or the one that the variable CHROMIUM names. */
export function startChromium(): Promise<Browser> {
  const executablePath = process.env["CHROMIUM"] ?? "/usr/bin/chromium";
  // Tests run as root where nothing else does; then Chromium has no sandbox.
  return chromium.launch({ executablePath, args: ["--no-sandbox", "--disable-background-networking"] });
}
