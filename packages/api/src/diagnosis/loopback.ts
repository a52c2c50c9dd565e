/** Whether only the machine itself can reach an HTTP or HTTPS URL. */
export function isLoopbackUrl(url: string): boolean {
  return /^https?:\/\/(localhost|127(\.\d+){3}|\[::1\])(:|$)/i.test(url);
}
