// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// Reads everything that the campaign has left, and judges its history and the pool's files.
///
/// @param disks that were written
/// @param images the snapshots and clones that may exist
record FinalState(Hosts hosts, List<String> disks, Map<String, Operator.Image> images) {
  static final String TEMPLATE = "template";

  void verify() throws IOException {
    hosts.patiently(() -> hosts.shell(1, "varve job run")).ok();
    Map<String, String> files = Map.of();
    for (int host : Hosts.ALL) {
      files = list(host);
    }
    for (String disk : disks) {
      long start = hosts.history.now();
      List<Long> blocks = read(files.get(disk));
      hosts.history.add(new History.Read(disk, disk, blocks, start, hosts.history.now()));
    }
    for (Operator.Image image : images.values()) {
      if (files.containsKey(image.name())) {
        List<Long> blocks = read(files.get(image.name()));
        hosts.history.add(
            new History.Read(image.disk(), image.name(), blocks, image.start(), image.end()));
      }
    }
    System.out.printf(
        "checking %d writes, %d operations and %d reads%n",
        hosts.history.events(History.Write.class).size(),
        hosts.history.events(History.Change.class).size(),
        hosts.history.events(History.Read.class).size());
    assertThat(HistoryChecker.check(hosts.history)).isEmpty();
    hosts.patiently(() -> hosts.shell(2, "varve doctor main --deep")).ok();
    hosts
        .shell(3, "for f in /mnt/pool/main/layers/*; do qemu-img check -T none -q $f || exit; done")
        .ok();
  }

  /// Records the operators' snapshots and clones, and returns the file of every disk and snapshot.
  private Map<String, String> list(int host) throws IOException {
    long start = hosts.history.now();
    Map<String, String> files = new HashMap<>();
    for (JsonNode disk : get(host, "/pools/main/disks?noSpace=true").path("disks")) {
      files.put(disk.path("name").asString(), disk.path("file").asString());
    }
    for (String disk : disks) {
      for (JsonNode snapshot :
          get(host, "/pools/main/disks/" + disk + "/snapshots").at("/trees/0/nodes")) {
        if (snapshot.path("role").asString().equals("snapshot")
            && snapshot.path("disk").asString().equals("main/" + disk)) {
          files.put(
              disk + "@" + snapshot.path("name").asString(), snapshot.path("file").asString());
        }
      }
    }
    Set<String> names = new HashSet<>(files.keySet());
    names.removeAll(Set.of(TEMPLATE, GuideRun.VM));
    disks.forEach(names::remove);
    hosts.history.add(new History.Listing(names, start, hosts.history.now()));
    return files;
  }

  private JsonNode get(int host, String path) throws IOException {
    return JsonMapper.shared()
        .readTree(hosts.patiently(() -> hosts.api(host, "GET", path, "")).ok().out());
  }

  /// QEMU is the referee.
  private List<Long> read(String file) throws IOException {
    Path raw = hosts.folder.resolve("final.raw");
    hosts.bed.run(3, "qemu-img", "convert", "-T", "none", "-f", "qcow2", file, raw.toString()).ok();
    return Blocks.consume(raw);
  }
}
