// This file says what each list shows. A list turns the state of the page into rows. A row has a unique key, a flag for trouble, and
// cells. A cell is an array of parts, each a text with a style, or some members.

import { ago, counted, duration, kindText, statusText, until } from "./words.js";

const styled = style => text => ({ style, text });
const [name, plain, soft, chip, good, warning, bad] = ["name", "plain", "soft", "chip", "good", "warning", "bad"].map(styled);
const members = ids => ids?.length ? { members: ids } : soft("none");
const isLive = m => m.status !== "dead" && m.status !== "removed";
const isAiling = health => health === "degraded" || health === "unhealthy";
const healthStyle = health => ({ degraded: warning, unhealthy: bad })[health] ?? chip;

// The state of the page has frame, roster (a map of details by ID), problems (see problemsByMember), and overview if the page checks
// its cluster. The columns have their widths in percent, so that no long name can push another column out of sight.
export const lists = {
  members: { columns: { Member: 18, Status: 20, Zone: 10, Address: 19, "Roles and labels": 19, Services: 14 }, rows: memberRows },
  services: { columns: { Service: 28, Member: 24, Address: 24, Health: 24 }, rows: serviceRows },
  maps: { columns: { Map: 24, Keys: 12, Replicas: 9, Shards: 8, Members: 19, State: 28 }, rows: mapRows, needsOverview: true },
  jobs: { columns: { Job: 18, Member: 17, "Last run": 15, "Next run": 14, State: 36 }, rows: jobRows, needsOverview: true },
  topics: { columns: { Topic: 26, Publishers: 37, Subscribers: 37 }, rows: topicRows, needsOverview: true },
  locks: { columns: { Lock: 24, Holder: 16, Token: 20, "Lease left": 12, State: 28 }, rows: lockRows, needsOverview: true },
};

function memberRows({ frame, roster, problems }) {
  return frame.members.map(m => {
    const { version, roles = [], labels = {}, services = {} } = roster.get(m.id) ?? {};
    const kinds = problems.get(m.id) ?? [];
    const status = ({ up: good, suspect: warning, dead: bad }[m.status] ?? soft)(statusText(m.status));
    const ailments = new Set([m.health, ...Object.values(m.failing_services ?? {})].filter(isAiling));
    const health = [...ailments].map(ailment => healthStyle(ailment)(ailment));
    const isTroubled = kinds.length > 0 || health.length > 0 || m.status === "suspect" || m.status === "dead";
    return { key: m.id, isTroubled, cells: [
      [members([m.id])],
      [status, ...health, ...kinds.filter(kind => kind !== m.status && !ailments.has(kind)).map(bad)],
      [plain(m.zone ?? "")],
      [soft(m.address ?? "")],
      [...roles, ...Object.entries(labels).map(label => label.join("=")), ...version ? [version] : []].map(chip),
      Object.entries(services).map(([service, state]) => healthStyle(state.health)(service)),
    ] };
  });
}

function serviceRows({ frame, roster }) {
  return frame.members.filter(m => m.status !== "removed").flatMap(m =>
    Object.entries(roster.get(m.id)?.services ?? {}).map(([service, { address = "withdrawn", health }]) => {
      const state = serviceState(m, health);
      return { key: `${service}\n${m.id}`, isTroubled: state.style === "bad" || state.style === "warning",
        cells: [[name(service)], [members([m.id])], [soft(address)], [state]] };
    }));
}

function serviceState(m, health) {
  if (!isLive(m)) return bad("member dead");
  if (isAiling(health)) return healthStyle(health)(health);
  if (isAiling(m.health)) return healthStyle(m.health)(`member ${m.health}`);
  return health === "healthy" ? good(health) : soft("no health reported");
}

function mapRows({ overview }) {
  return (overview.maps ?? []).map(map => {
    const { faults = [], findings = [] } = map;
    const troubles = [...faults.map(f => f.text), ...findings.filter(kind => faults.every(f => f.kind !== kind)).map(kindText)].map(bad);
    const isCounted = map.counted_shards >= map.shards;
    const calm = isCounted ? good("ok") : soft("no problem reported");
    const uncounted = map.uncounted ? [soft(`no numbers from ${counted(map.uncounted.length, "member", "members")}`)] : [];
    return { key: map.name, isTroubled: troubles.length > 0, cells: [
      [name(map.name || "unnamed"), soft(map.type ?? "")],
      [keysOf(map, isCounted)],
      [map.copies ? plain(`${map.copies}`) : soft("unknown")],
      [plain(map.shards.toLocaleString("en"))],
      [map.members ? members(map.members) : soft("unknown")],
      [...troubles.length ? troubles : [calm], ...uncounted],
    ] };
  });
}

function keysOf(map, isCounted) {
  if (!map.counted_shards) return soft("unknown");
  return styled("wrapped")(`${isCounted ? "" : "at least "}${map.keys.toLocaleString("en")}`);
}

function jobRows({ overview, frame }) {
  return (overview.jobs ?? []).map(job => {
    const state = { ok: good("ok"), unknown: soft("no report from its member") }[job.state] ?? bad(job.state);
    return { key: job.name, isTroubled: state.style === "bad", cells: [
      [name(job.name)],
      [members([job.member])],
      [job.last_run ? { ...plain(ago(job.last_run, frame.at)), title: job.last_run } : soft(job.state === "ok" ? "none yet" : "unknown")],
      [job.next_run ? { ...plain(until(job.next_run, frame.at)), title: job.next_run } : soft("unknown")],
      [state, ...job.error ? [styled("error")(job.error)] : []],
    ] };
  });
}

function topicRows({ overview }) {
  return (overview.topics ?? []).map(topic =>
    ({ key: topic.name, cells: [[name(topic.name)], [members(topic.publishers)], [members(topic.subscribers)]] }));
}

function lockRows({ frame }) {
  return (frame.quorum?.locks ?? []).map(lock => ({ key: lock.name, isTroubled: lock.stranded, cells: [
    [name(lock.name)],
    [members([lock.member])],
    [soft(`${lock.token}`)],
    [lock.seconds_left ? plain(duration(lock.seconds_left)) : soft("unknown")],
    lock.stranded ? [bad("stranded"), soft("its holder no longer renews it")] : [good("held")],
  ] }));
}
