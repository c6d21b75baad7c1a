# SPDX-License-Identifier: Apache-2.0
"""The measurements of bench/cold, which runs this in an empty directory."""
import argparse
import contextlib
import glob
import http.client
import json
import os
import random
import shutil
import signal
import socket
import statistics
import struct
import subprocess
import sys
import time

KIB, MIB = 1 << 10, 1 << 20
READ_SIZE, WRITE_SIZE, LAYERED_SIZE = 1024 * MIB, 256 * MIB, 250 * MIB
CLUSTER, LAYERS = 64 * KIB, 1000
MODES = ("buffered", "direct")
PROTOCOLS = ("NBD", "vhost")
# qemu-storage-daemon's aio and cache.direct.
DAEMONS = (("threads", "off"), ("io_uring", "off"), ("io_uring", "on"), ("native", "on"))
NBD_SOCKET = "run/nbd.sock"
cleanup = contextlib.ExitStack()


def run(*words):
    return subprocess.run([str(w) for w in words], check=True, stdout=subprocess.PIPE, text=True).stdout


def spawn(ready, *words):
    """Starts a server, and waits until ready() is true."""
    process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=sys.stderr, stderr=open("log", "a"))
    cleanup.callback(process.wait)
    cleanup.callback(process.terminate)
    while not ready():
        if process.poll() is not None:
            sys.exit(f"{words[0]} has exited:\n{open('log').read()}")
        time.sleep(0.02)
    return process


def unix_socket(path):
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(path)
    return connection


def api(method, path, **body):
    connection = http.client.HTTPConnection("varve")
    connection.sock = unix_socket("run/varve-api.sock")
    connection.request(method, "/api/v1/" + path, json.dumps(body))
    response = connection.getresponse()
    text = response.read()
    connection.close()
    if response.status >= 300:
        sys.exit(f"{method} {path}: {text}")


class NbdWriter:
    """Fills a disk, and keeps it open as a VM does."""

    def __init__(self, export):
        self.socket = cleanup.enter_context(unix_socket(NBD_SOCKET))
        self.receive(18)
        self.socket.sendall(struct.pack(">I8sII", 3, b"IHAVEOPT", 1, len(export)) + export.encode())
        self.receive(10)

    def receive(self, count):
        data = self.socket.recv(count, socket.MSG_WAITALL)
        if len(data) < count:
            sys.exit("the server has disconnected:\n" + open("log").read())
        return data

    def request(self, command, offset, data):
        self.socket.sendall(struct.pack(">IHHQQI", 0x25609513, 0, command, 0, offset, len(data)) + data)
        if self.receive(16)[4:8] != bytes(4):
            sys.exit("a write has failed:\n" + open("log").read())

    def write(self, offset, length):
        self.request(1, offset, b"\7" * length)

    def flush(self):
        self.request(3, 0, b"")


class Target:
    """A disk of one server."""

    def __init__(self, name, direct, nbd_socket, export, vhost_socket):
        self.name, self.direct, self.vhost = name, direct, vhost_socket
        self.uri = f"nbd+unix:///{export}?socket={nbd_socket}"

    def measure(self, protocol, job, seconds):
        """Requests per second. A run ends before it has covered the disk once."""
        if protocol == "NBD":
            return fio(job, seconds, "--ioengine=nbd", "--uri=" + self.uri)
        rw, size, depth, span = job
        text = run("./vublk-bench", "--socket", self.vhost, "--indirect", "--rw", rw, "--bs", size, "--depth", depth,
                   "--size", span, "--seconds", seconds, "--count", span // size // (1 if rw == "read" else 2))
        return float(dict(pair.split("=") for pair in text.split())["iops"])


def fio(job, seconds, *options):
    rw, size, depth, span = job
    text = run("fio", "--name=job", "--thread", f"--rw={rw}", f"--bs={size}", f"--iodepth={depth}", f"--size={span}",
               f"--runtime={int(seconds * 1000)}ms", "--randrepeat=0", "--output-format=json", *options)
    result = json.loads(text[text.index("{"):])["jobs"][0]
    return result["write" if "write" in rw else "read"]["iops"]


class Pool:
    """A Varve pool, and the same data in qemu-storage-daemon."""

    def __init__(self, name):
        self.name, self.device = name, None
        os.mkdir(name)
        if name == "slow":
            self.mount_slow_disk()
        run(os.environ["VARVE"], "pool", "create", name, os.path.abspath(name + "/pool"))

    def mount_slow_disk(self):
        device = os.path.abspath("device")
        run("truncate", "-s", "4G", device)
        run("mkfs.ext4", "-q", "-O", "^has_journal", "-E", "lazy_itable_init=0", device)
        self.device = spawn(lambda: device in open("/proc/mounts").read(), "./slow-file", device, "10000")
        cleanup.callback(run, "umount", "-l", device)
        loop = run("losetup", "--find", "--show", "--direct-io=on", device).strip()
        cleanup.callback(run, "losetup", "-d", loop)
        run("mount", loop, self.name)
        cleanup.callback(run, "umount", self.name)

    def create(self, disk, size, fill=True):
        api("POST", f"pools/{self.name}/disks", name=disk, size=str(size))
        if fill:
            run("qemu-io", "-t", "writeback", "-f", "raw", "-c", f"write -q -P 7 0 {size}",
                f"nbd+unix:///{self.name}/{disk}?socket={NBD_SOCKET}")

    def path(self, disk):
        return run(os.environ["VARVE"], "disk", "path", f"{self.name}/{disk}").strip()

    def serve(self, disk, mode):
        address = f"{self.name}/{disk}"
        api("PUT", f"pools/{self.name}/disks/{disk}/settings", ioMode=mode)
        run(os.environ["VARVE"], "attach", address, "--vhost")
        NbdWriter(address)
        return Target(mode, mode == "direct", NBD_SOCKET, address, f"run/vhost/{address}.sock")

    def snapshot(self, disk, name):
        api("POST", f"pools/{self.name}/disks/{disk}/snapshots", name=name)

    def clones(self, disk):
        """One for each mode, so that all servers read the same files."""
        self.snapshot(disk, "top")
        for mode in MODES:
            api("POST", f"pools/{self.name}/disks/{disk}/snapshots/top/clones", name=f"{disk}-{mode}")
        return [self.serve(f"{disk}-{mode}", mode) for mode in MODES]

    def prepare(self):
        """Returns the targets for reads and for writes. Varve's come first."""
        self.create("base", READ_SIZE)
        self.base = self.path("base")
        for mode in MODES:
            self.create(mode, WRITE_SIZE)
        copy = shutil.copy(self.path(MODES[0]), self.name + "/copy.qcow2")
        targets = {"read": self.clones("base"), "write": [self.serve(mode, mode) for mode in MODES]}
        for aio, direct in DAEMONS:
            for kind, file in ("read", self.base), ("write", copy):
                targets[kind].append(self.daemon(kind, file, aio, direct))
        return targets

    def daemon(self, kind, file, aio, direct):
        """Overwrites change no metadata, so the daemons can share a file."""
        nbd, vhost = (f"{self.name}-{kind}-{aio}-{direct}.{suffix}" for suffix in ("nbd", "vhost"))
        node = f"cache.direct={direct},read-only={'on' if kind == 'read' else 'off'}"
        export = f"node-name=disk,iothread=io,writable={'off' if kind == 'read' else 'on'}"
        spawn(lambda: os.path.exists(vhost), "qemu-storage-daemon", "--object", "iothread,id=io",
              "--blockdev", f"driver=file,node-name=file,filename={file},aio={aio},locking=off,{node}",
              "--blockdev", f"driver=qcow2,node-name=disk,file=file,{node}",
              "--nbd-server", f"addr.type=unix,addr.path={nbd}", "--export", f"type=nbd,id=n,{export}",
              "--export", f"type=vhost-user-blk,id=v,{export},addr.type=unix,addr.path={vhost}")
        return Target(aio + (", direct" if direct == "on" else ""), direct == "on", nbd, "disk", vhost)

    def cold(self, measure):
        """Runs a measurement with none of the pool's data in the page cache."""
        run("sync", "-f", self.name)
        for file in glob.glob(self.name + "/**/*.qcow2", recursive=True):
            descriptor = os.open(file, os.O_RDONLY)
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(descriptor)
        if not self.device:
            return measure()
        self.device.send_signal(signal.SIGUSR1)
        try:
            return measure()
        finally:
            self.device.send_signal(signal.SIGUSR2)


def row(*cells):
    print("| " + " | ".join(f"{c:,.0f}" if isinstance(c, float) else c for c in cells) + " |", flush=True)


def heading(*titles):
    print()
    row(*titles)
    print("|---" * len(titles) + "|")


def warm_up(pool, targets, job, seconds):
    """Lets the JIT compile the paths of a job, and loads the indexes."""
    for target in targets:
        for protocol in PROTOCOLS:
            run("sync", "-f", pool.name)
            target.measure(protocol, job, seconds)


def compare(pool, title, targets, job, options):
    """Only the best daemon with direct I/O and the best without continue after the first round."""
    ours, theirs = targets[:len(MODES)], targets[len(MODES):]
    for protocol in PROTOCOLS:
        rates = {target: [] for target in targets}
        rivals = theirs
        for _ in range(options.rounds):
            for target in ours + rivals:
                rates[target].append(pool.cold(lambda: target.measure(protocol, job, options.seconds)))
            rivals = [max((t for t in rivals if t.direct == direct), key=lambda t: rates[t][0]) for direct in (False, True)]
        buffered, direct, their_buffered, their_direct = (statistics.median(rates[t]) for t in ours + rivals)
        row(title, protocol, buffered, direct, their_buffered, their_direct,
            f"{max(buffered, direct) / max(their_buffered, their_direct):.2f}", f"{direct / their_direct:.2f}")


def compare_with_fio(pool, targets, job, options):
    on_file = ("--ioengine=io_uring", "--direct=1", "--readonly", "--filename=" + pool.base)
    clients = [lambda: fio(job, options.seconds, *on_file)]
    clients += [lambda t=t, p=p: t.measure(p, job, options.seconds) for p in PROTOCOLS for t in targets]
    rounds = [[pool.cold(client) for client in clients] for _ in range(options.rounds)]
    file, *served = map(statistics.median, zip(*rounds))
    heading("random 4 KiB reads, depth 32", "Varve, buffered", "Varve, direct", "fio on the file", "best / fio")
    for i, protocol in enumerate(PROTOCOLS):
        row(protocol, *served[2 * i:2 * i + 2], file, f"{max(served[2 * i:2 * i + 2]) / file:.2f}")


def compare_layers(pool, options):
    """Each layer holds four clusters at random offsets, and together they hold the whole disk."""
    pool.create("flat", LAYERED_SIZE)
    pool.create("deep", LAYERED_SIZE, fill=False)
    writer = NbdWriter(pool.name + "/deep")
    clusters = list(range(LAYERED_SIZE // CLUSTER))
    random.Random(1).shuffle(clusters)
    for layer in range(LAYERS):
        if layer:
            pool.snapshot("deep", f"s{layer}")
        for cluster in clusters[layer::LAYERS]:
            writer.write(cluster * CLUSTER, CLUSTER)
    writer.flush()
    flat, deep = pool.clones("flat"), pool.clones("deep")
    job = ("randread", 4 * KIB, 32, LAYERED_SIZE)
    warm_up(pool, flat + deep, job, options.seconds)

    def cached(target, protocol):
        target.measure("vhost", ("read", MIB, 4, LAYERED_SIZE), 60)
        return target.measure(protocol, job, options.seconds)

    def cold(target, protocol):
        return pool.cold(lambda: target.measure(protocol, job, options.seconds))

    heading("random 4 KiB reads, depth 32", "protocol", "1 layer", "1,000 layers", "ratio")
    for title, measure, mode in ("cached", cached, 0), ("cold, buffered", cold, 0), ("cold, direct", cold, 1):
        for protocol in PROTOCOLS:
            rounds = [[measure(each[mode], protocol) for each in (flat, deep)] for _ in range(options.rounds)]
            one, many = map(statistics.median, zip(*rounds))
            row(title, protocol, one, many, f"{many / one:.2f}")


def main():
    parser = argparse.ArgumentParser(prog="bench/cold")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=0.4)
    parser.add_argument("parts", nargs="*", metavar="slow|fast|layers")
    options = parser.parse_args()
    parts = options.parts or ["slow", "fast", "layers"]
    if set(parts) - {"slow", "fast", "layers"}:
        parser.error("the parts are slow, fast and layers")
    began, load = time.time(), os.getloadavg()[0]
    pools = {name: Pool(name) for name in ("slow", "fast", "layers") if name in parts}
    spawn(lambda: "serves" in open("log").read(), os.environ["VARVE"], "serve", "--listen", os.path.abspath("run"), *pools)
    targets = {name: pools[name].prepare() for name in ("slow", "fast") if name in parts}
    small_reads, small_writes = ("randread", 4 * KIB, 32, READ_SIZE), ("randwrite", 4 * KIB, 32, WRITE_SIZE)
    jobs = {
        "slow": (("sequential 64 KiB reads, depth 1, 10 ms disk", ("read", 64 * KIB, 1, READ_SIZE)),
                 ("random 256 KiB reads, depth 32, 10 ms disk", ("randread", 256 * KIB, 32, READ_SIZE)),
                 ("random 4 KiB overwrites, depth 32, 10 ms disk", small_writes)),
        "fast": (("random 4 KiB reads, depth 32, fast disk", small_reads),
                 ("random 4 KiB overwrites, depth 32, fast disk", small_writes))}
    if targets:
        name = list(targets)[-1]
        for _ in range(2):
            warm_up(pools[name], targets[name]["read"][:2], small_reads, 1.5)
            warm_up(pools[name], targets[name]["write"][:2], small_writes, 0.5)
        heading("requests per second", "protocol", "Varve, buffered", "Varve, direct", "daemon, buffered",
                "daemon, direct", "best / best", "direct / direct")
    for name in targets:
        for title, job in jobs[name]:
            compare(pools[name], title, targets[name]["write" if "write" in job[0] else "read"], job, options)
    if "fast" in parts:
        compare_with_fio(pools["fast"], targets["fast"]["read"][:2], small_reads, options)
    if "layers" in parts:
        compare_layers(pools["layers"], options)
    print(f"\nMedians of {options.rounds} rounds of {options.seconds} s, in {time.time() - began:.0f} s. "
          f"Load at the start: {load:.1f}.")


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
with cleanup:
    main()
