// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/// Runs the commands for limits, moves, checksums, hooks, tokens and the audit log. As in
/// [CommandTour], existing lines must not change.
final class AdminTour {
  private final Host host;
  private final Recorder recorder;

  AdminTour(Host host) {
    this.host = host;
    this.recorder = new Recorder(host.varve(), host.folder());
  }

  Stream<String> facts() throws IOException {
    for (String pool : List.of("main", "usb")) {
      host.ok("pool create " + pool + " " + host.folder().resolve(pool));
    }
    host.ok("disk create usb/d 1M");
    recorder.run("disk move usb/d --pool main --dry-run");
    recorder.run("disk move usb/d --pool main");
    recorder.run("disk set main/d --iops 2000 --bandwidth 100M --io-mode buffered");
    recorder.run("disk show main/d");
    checksums();
    hooks();
    tokens();
    recorder.run("audit --limit 10");
    recorder.run("metrics");
    recorder.run("cluster status");
    recorder.run("cluster token");
    return recorder.facts();
  }

  private void checksums() throws IOException {
    host.ok("disk write main/d 0 --length 64K --pattern 77");
    Path layer = Path.of(host.file("main/d"));
    host.ok("snapshot create main/d@one");
    host.ok("replica send main/d usb --no-snapshot");
    recorder.run("replica verify main/d --all");
    recorder.run("scrub main");
    recorder.run("scrub main --every 30d --rate 50M");
    BitRot.flip(layer, 77);
    recorder.run("scrub main/d");
    recorder.run("scrub --status");
    recorder.run("scrub main --repair --damaged");
    BitRot.flip(layer, 77);
    recorder.run("scrub main/d");
    recorder.run("scrub main --accept --yes");
  }

  private void hooks() {
    recorder.run("hook set flush --on before-snapshot --match d --command true --required");
    recorder.run("hook list");
    recorder.table("hook list");
    recorder.run("hook test flush");
    recorder.run("hook set broken --on failure --command false");
    recorder.run("hook test broken");
    recorder.run("hook remove broken");
    recorder.run("hook remove nothing");
  }

  private void tokens() {
    recorder.run("token create portal --role operator --pool main --expires 90d");
    recorder.run("token create portal --role viewer");
    recorder.run("token list");
    recorder.table("token list");
    recorder.run("token revoke portal");
    recorder.run("token revoke nobody");
  }
}
