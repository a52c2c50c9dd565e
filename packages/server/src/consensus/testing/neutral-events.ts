/** The events of the Raft loop that change nothing, for a test that is not about them. */
export const neutralEvents = {
  isQuiet: () => false,
  isDiskBusy: () => false,
  holdsElection: () => false,
  holdsProposals: () => false,
  bindsProposals: () => false,
  writing: () => {},
  forwarding: (proposals) => proposals,
  appending: (_from, proposals) => proposals,
};
