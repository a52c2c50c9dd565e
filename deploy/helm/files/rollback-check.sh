# Fails if a rollback would remove or restart a pod which the quorum needs, by the rules of templates/_quorum.tpl.
# SIZE and TEMPLATE describe the cluster as it runs. The variables that begin with TARGET describe the rollback's target.
SIZE=${SIZE:-0}

refuse() {
  echo "$1 would leave $2 of $voters members, which is no quorum. Nothing was changed."
  echo "End the pending rollback with a rollback to the revision that runs, with --no-hooks. That flag skips this check."
  exit 1
}

# The image has no HTTP client but bash.
get() {
  request='exec 3<>"/dev/tcp/$0/2381" && printf "GET $1 HTTP/1.0\r\nHost: $0\r\n\r\n" >&3 && read -r _ code _ <&3 && [ "$code" = 200 ] && cat <&3'
  timeout 5 bash -c "$request" "$NAME-$1.$DOMAIN" "$2" 2>/dev/null
}

voters=$SIZE ready=" " count=0 kept=0 members=0
for ordinal in 0 1 2 3 4 5 6 7 8; do
  get $ordinal /readyz >/dev/null || continue
  ready="$ready$ordinal " count=$((count + 1))
  [ $ordinal -lt "$SIZE" ] || voters=$((voters + 1))
  [ $ordinal -ge "$TARGET_REPLICAS" ] || kept=$((kept + 1))
  metrics=$(get $ordinal /metrics) || continue
  known=$(echo "$metrics" | grep -c '^etcd_network_known_peers{')
  [ "$known" -le $members ] || members=$known
done
echo "The ready ordinals are:$ready"
# The size is a goal: pods that never started have not joined.
[ "$members" -eq 0 ] || [ "$members" -ge "$SIZE" ] || SIZE=$members voters=$members
[ "$TARGET_REPLICAS" -gt $((SIZE / 2)) ] || refuse "Removing pods" "$TARGET_REPLICAS"
# Without a quorum there is none to lose, and the rollback may be the repair.
[ $count -gt 0 ] || exit 0
# The members may include learners. Ready pods have a quorum, which bounds the number of voters.
[ $count -gt $((voters / 2)) ] || SIZE=$((2 * count - 1)) voters=$((2 * count - 1))
[ $kept -gt $((voters / 2)) ] || refuse "Removing pods" $kept
[ "$TEMPLATE" != "$TARGET_TEMPLATE" ] || exit 0

ordinal=$TARGET_REPLICAS
while [ "$ordinal" -gt "$TARGET_PARTITION" ]; do
  ordinal=$((ordinal - 1))
  case $ready in
    *" $ordinal "*)
      [ $kept -ge "$voters" ] || [ $((kept - 1)) -gt $((voters / 2)) ] || refuse "Restarting $NAME-$ordinal" $((kept - 1))
      ;;
    *)
      kept=$((kept + 1))
      [ $ordinal -lt "$SIZE" ] || voters=$((voters + 1))
      ;;
  esac
done
