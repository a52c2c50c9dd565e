/** The mark of a call that the holder of a certificate makes for somebody else. */

/** Go's JSON gateway marks its calls with this entry, and ours marks the requests of proxies and foreign pages. */
export const relayedMetadata = ["grpcgateway-accept", "*/*"] as const;
