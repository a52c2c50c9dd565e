/** Numbers for people. */

import type { Language } from "../words.js";

export { formatId, formatMoment } from "@etcd-ts/api";
export { formatBytes } from "./format-bytes.js";

const byLanguage: Readonly<Record<Language, Intl.NumberFormat>> = {
  en: new Intl.NumberFormat("en"),
  zh: new Intl.NumberFormat("zh-Hans"),
};

export function formatNumber(value: number, language: Language): string {
  return byLanguage[language].format(value);
}

const timeUnits: Readonly<Record<Language, readonly string[]>> = {
  en: [" d", " h", " min", " s"],
  zh: [" 天", " 小时", " 分", " 秒"],
};

/** `1 h 5 min`, `12 s`: the two largest units. */
export function formatSeconds(seconds: number, language: Language): string {
  const counts = [seconds / 86_400, (seconds / 3600) % 24, (seconds / 60) % 60, seconds % 60].map(Math.floor);
  const first = counts.findIndex((count) => count > 0);
  const units = timeUnits[language];
  if (first < 0) return `0${units[3]}`;
  return counts
    .map((count, unit) => (count > 0 && unit >= first && unit < first + 2 ? `${count}${units[unit]}` : ""))
    .filter((text) => text !== "")
    .join(" ");
}

/** In the browser's time zone, with the date unless it is today. */
export function formatTime(timeMs: number, language: Language): string {
  const date = new Date(timeMs);
  const day = date.toDateString() === new Date().toDateString() ? {} : { dateStyle: "medium" as const };
  return date.toLocaleString(language === "zh" ? "zh-Hans" : "en-GB", { ...day, timeStyle: "medium" });
}
