#!/usr/bin/env python3
"""A chat server behind a hearsay agent. It counts the visits of each user at the member that owns the name."""

import argparse
import collections
import http.client
import http.server
import json
import signal
import socket
import sys
import threading
import time
import urllib.parse


class AgentError(Exception):
    """An error of the admin API. Its code is stable, and its text is for people."""

    def __init__(self, answer):
        super().__init__(answer["error"])
        self.code = answer["code"]


# What a request can raise: the agent rejects it, is not running, or exits meanwhile.
FAILURES = (AgentError, OSError, http.client.HTTPException, json.JSONDecodeError)


class Agent:
    """A client of the admin API, at tcp://HOST:PORT or unix://PATH."""

    def __init__(self, address):
        self.address = address

    def get(self, path, **parameters):
        with self._send("GET", path + "?" + urllib.parse.urlencode(parameters), None, timeout=10) as response:
            return json.load(response)

    def post(self, path, **fields):
        with self._send("POST", path, json.dumps(fields), timeout=10) as response:
            return json.load(response)

    def follow(self, path):
        with self._send("GET", path, None, timeout=None) as response:  # a stream can be silent for any time
            for line in response:
                yield json.loads(line)

    def _send(self, method, path, body, timeout):
        if self.address.startswith("unix://"):
            connection = http.client.HTTPConnection("localhost")
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(timeout)
            connection.sock.connect(self.address.removeprefix("unix://"))
        else:
            connection = http.client.HTTPConnection(self.address.removeprefix("tcp://"), timeout=timeout)
        connection.request(method, path, body, {"Content-Type": "application/json", "Connection": "close"})
        response = connection.getresponse()
        if response.status != 200:
            raise AgentError(json.load(response))
        return response


class Chat:
    def __init__(self, agent, port):
        self.agent, self.port = agent, port
        self.lock = threading.Lock()  # each request has a thread of its own
        self.members = None  # by ID, once the agent has found its cluster
        self.freshness = None  # "stale" while the members are the last good ones
        self.reported = set()  # the kinds of the agent's findings
        self.health_lock = threading.Lock()  # so that the last report is that of drain
        self.health = "healthy"
        self.visits = collections.Counter()  # of the users that this member owns

    def publish(self):
        self.agent.post("/v1/services", services={"http": f"127.0.0.1:{self.port}"})
        self.agent.post("/v1/metadata", labels={"language": "python"})
        with self.health_lock:
            self.agent.post("/v1/health", health=self.health)

    def drain(self):
        """Returns when all members know that this one takes no more work."""
        with self.health_lock:
            self.health = "unhealthy"
            self.agent.post("/v1/health", health=self.health)
        if self.members is not None:
            self.agent.post("/v1/converge")

    def report_findings(self):
        """Prints each new problem of the agent, such as why it cannot join."""
        findings = self.agent.get("/v1/status").get("findings") or []
        for finding in findings:
            if finding["kind"] not in self.reported:
                print(f"agent: {finding['problem']}: {finding['remedy']}", file=sys.stderr)
        self.reported = {finding["kind"] for finding in findings}

    def renew(self):
        """When this process crashes, its check expires, and its member becomes unhealthy."""
        self.agent.post("/v1/renew", check="alive")

    def follow_members(self):
        """Returns when the agent exits."""
        for event in self.agent.follow("/v1/events?members=true"):
            if event["event"] in ("members_listed", "topology_updated"):
                self.freshness = event.get("freshness")
            if event["event"] == "members_listed":
                self.publish()  # the agent may have restarted
                with self.lock:
                    self.members = {member["id"]: member for member in event["members"]}
            elif event["event"] == "member_changed":
                member = event["member"]
                with self.lock:
                    if {"left", "died"} & set(event["changes"]):
                        self.members.pop(member["id"], None)
                    else:
                        self.members[member["id"]] = member

    def describe(self):
        """Returns the labels of all members, and a value of the cluster state."""
        if self.members is None:
            raise AgentError({"code": "pending", "error": "the agent has not found its cluster yet: try again"})
        try:
            motto = self.agent.get("/v1/kv", key="motto").get("value")
        except AgentError as error:
            if error.code != "unknown_key":
                raise
            motto = None
        with self.lock:
            description = {"motto": motto, "members": {name: member["labels"] for name, member in sorted(self.members.items())}}
        if freshness := self.freshness:
            description["freshness"] = freshness
        return description

    def visit(self, user):
        """Calls the owner of the user's name, which may be written in Go."""
        owners = self.agent.get("/v1/owners", key=user)["owners"]
        if not owners:
            raise AgentError({"code": "no_owner", "error": "no member is available: try again"})
        [answer] = self.agent.post(
            "/v1/call", method="chat.v1.Chat/CountVisit", json={"name": user}, members=[owners[0]["id"]], timeout="5s"
        )["answers"]
        if "failure" in answer:
            raise AgentError({"code": answer["failure"], "error": answer["error"]})
        return {"counted_by": answer["member"], "visits": answer["json"]["value"]}

    def handle_count_visit(self, user):
        """Answers that call. The agent converts the messages User and Count from and to JSON."""
        with self.lock:
            self.visits[user["name"]] += 1
            return {"value": self.visits[user["name"]]}


class Handler(http.server.BaseHTTPRequestHandler):
    timeout = 10  # seconds for which a silent client can delay the stop

    def do_GET(self):
        self.answer(self.server.chat.describe if self.path == "/" else None)

    def do_POST(self):
        chat, body = self.server.chat, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/calls/count-visit":  # from the agent
            self.answer(lambda: chat.handle_count_visit(json.loads(body)))
        elif self.path.startswith("/visits/"):
            self.answer(lambda: chat.visit(urllib.parse.unquote(self.path.removeprefix("/visits/"))))
        else:
            self.answer(None)

    def answer(self, job):
        try:
            status, result = (200, job()) if job else (404, {"error": "use GET / or POST /visits/USER"})
        except FAILURES as error:
            status, result = 503, {"error": str(error)}
        body = (json.dumps(result) + "\n").encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def repeat(job):
    """Runs a job again a second after it returns, so the agent can start later than the service, and restart."""
    while True:
        try:
            job()
        except FAILURES as error:
            print(f"{job.__name__}: {error}; trying again", file=sys.stderr)
        time.sleep(1)


def stop(server):
    """Drains, and then finishes the running requests. The agent leaves when it is stopped itself."""
    try:
        server.chat.drain()
    except FAILURES as error:
        print(f"drain: {error}; stopping anyway", file=sys.stderr)
    server.shutdown()
    server.server_close()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--admin", required=True, help="the -admin address of the agent")
    parser.add_argument("--port", required=True, type=int, help="the port of this service on 127.0.0.1")
    flags = parser.parse_args()
    server = http.server.ThreadingHTTPServer(("127.0.0.1", flags.port), Handler)
    server.daemon_threads = False  # server_close waits for the running requests
    chat = server.chat = Chat(Agent(flags.admin), flags.port)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        for job in (chat.follow_members, chat.renew):
            threading.Thread(target=repeat, args=(job,), daemon=True).start()
        repeat(chat.report_findings)
    except KeyboardInterrupt:  # or SIGTERM
        stop(server)


if __name__ == "__main__":
    main()
