/** The revision to which a cluster would jump now: the tens of microseconds since 2020. */
export function clockRevision(): number {
  return (Date.now() - Date.UTC(2020)) * 100;
}
