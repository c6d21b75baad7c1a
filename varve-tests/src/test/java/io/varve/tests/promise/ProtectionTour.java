// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;

/// Runs the commands that protect, back up, start, rename and serve a libvirt VM. As in
/// [CommandTour], existing lines must not change.
final class ProtectionTour {
  private final Host host;
  private final LibvirtDaemon libvirt;
  private final Recorder recorder;

  ProtectionTour(Host host, LibvirtDaemon libvirt) {
    this.host = host;
    this.libvirt = libvirt;
    this.recorder = new Recorder(host.varve(), host.folder());
    recorder.abbreviate(libvirt.uri(), "URI");
  }

  Stream<String> facts() throws IOException {
    BiosDomain.createPools(host, "main", "vault");
    Path password = Files.writeString(host.folder().resolve("password"), "tour");
    recorder.run(
        "repo add offsite %s/offsite --password-file %s".formatted(host.folder(), password));
    recorder.run("repo list");
    recorder.table("repo list");
    recorder.run("repo lock offsite");
    protection();
    backups();
    recorder.run("vm protect mail --off --dry-run");
    recorder.run("vm protect mail --off");
    recorder.run("repo remove offsite --yes");
    recorder.run("repo remove offsite --yes");
    power();
    otherTools();
    return recorder.facts();
  }

  private void protection() throws IOException {
    String protect =
        "vm protect %s --pool main --keep 7d --to vault"
            .formatted(BiosDomain.create(libvirt, "mail"));
    recorder.run(protect + " --dry-run");
    recorder.run(protect);
    recorder.run("vm protect nobody --keep 7d");
    forecastFullPool("vault");
    recorder.run("status");
    recorder.table("status");
    host.ok("vm snapshot mail@one");
    recorder.run("vm replicate mail vault");
    recorder.run("replica list");
    recorder.run("replica vms vault");
    recorder.table("replica vms vault");
    recorder.run("replica accept-loss vault");
  }

  /// `status` advises a retention only for a pool that is about to fill.
  private void forecastFullPool(String pool) throws IOException {
    long now = Instant.now().getEpochSecond();
    for (JsonNode each : host.json("pool list").get("pools")) {
      if (each.get("name").asString().equals(pool)) {
        Files.writeString(
            host.folder().resolve("home/space-history"),
            "%d %s 0 61000%n%d %2$s 1000 60000%n"
                .formatted(now - 86_400, each.get("id").asString(), now));
      }
    }
  }

  private void backups() {
    recorder.run("backup create vm:mail offsite --no-snapshot --follow --keep 30d");
    recorder.run("backup list offsite");
    recorder.table("backup list offsite");
    recorder.run("backup check offsite --read-data");
    recorder.run("vm restore repo::offsite/mail --pool main --as mail2 --libvirt " + libvirt.uri());
    recorder.run("repo remove offsite --yes");
    recorder.run("backup delete offsite mail@one --yes");
    recorder.run("backup list nowhere");
  }

  private void power() throws IOException {
    recorder.run("vm start mail");
    recorder.run("vm stop mail --force");
    recorder.run("vm rename mail post");
    recorder.run("vm rename post mail2");
    recorder.run("vm set post --restart on");
    host.serve();
    recorder.run("vm serve post");
    recorder.run("vm serve post --off");
  }

  private void otherTools() throws IOException {
    libvirt.virsh("snapshot-create-as", "mail2", "foreign").ok();
    recorder.run("vm take-in mail2 --dry-run");
    recorder.run("vm take-in mail2");
    libvirt.virsh("undefine", "mail2").ok();
    recorder.run("vm define mail2");
  }
}
