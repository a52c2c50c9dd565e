import { maintenance } from "@etcd-ts/api";
import { type AlarmMember, type AlarmResponse, AlarmType, createResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { badArguments } from "@etcd-ts/cli";
import type { WithHeader } from "@etcd-ts/client";
import type { Command } from "../context.js";
import type { Printer } from "../printer.js";
import { groups } from "./groups.js";

export const alarmCommand: Command = {
  name: "alarm",
  short: "Alarm related commands. Use `etcdctl alarm --help` to see subcommands",
  long: "Alarm related commands",
  group: groups.maintenance,
  commands: [
    {
      name: "disarm",
      short: "Disarms all alarms",
      run: async ({ args, connect }) => {
        if (args.length > 0) throw badArguments("alarm disarm command accepts no arguments");
        const { clientOf, endpoints, printer, timed } = await connect();
        const { maintenance: service } = clientOf(...endpoints);
        const disarmed: AlarmMember[] = [];
        for (const { memberId, alarm } of (await service.alarmList(timed)).alarms) {
          const name = alarm === AlarmType.CORRUPT ? "CORRUPT" : alarm === AlarmType.NOSPACE ? "NOSPACE" : "NONE";
          const response = await service.alarmDisarm(memberId, name, timed);
          disarmed.push(...response.alarms);
        }
        // Go's client merges them into one response, without a header.
        print({ header: undefined, alarms: disarmed }, printer);
      },
    },
    {
      name: "list",
      short: "Lists all alarms",
      run: async ({ args, connect }) => {
        if (args.length > 0) throw badArguments("alarm list command accepts no arguments");
        const { clientOf, endpoints, printer, timed } = await connect();
        print(await clientOf(...endpoints).maintenance.alarmList(timed), printer);
      },
    },
  ],
};

const alarmNames: Readonly<Record<number, string>> = { 0: "NONE", 1: "NOSPACE", 2: "CORRUPT" };

function print(response: AlarmResponse | WithHeader<AlarmResponse>, printer: Printer): void {
  const { header = createResponseHeader(), alarms } = response;
  const name = ({ alarm }: AlarmMember): string => alarmNames[alarm] ?? String(alarm);
  printer.message(maintenance.alarm.response, response, {
    simple: () => alarms.map((member) => `memberID:${member.memberId} alarm:${name(member)}\n`).join(""),
    fields: () =>
      printer.header(header) +
      alarms.map((member) => `"MemberID" : ${printer.id(member.memberId)}\n"AlarmType" : ${name(member)}\n\n`).join(""),
  });
}
