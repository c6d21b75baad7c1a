// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.api.Operation;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.relocate.RelocateOperations;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Stream;

/// Runs the commands that adopt, move, verify, restore and release a libvirt VM, and records the
/// steps of those operations. As in [CommandTour], existing lines must not change.
final class RecoveryTour {
  private final Host host;
  private final LibvirtDaemon libvirt;
  private final Recorder recorder;
  private final Set<String> steps = new ConcurrentSkipListSet<>();

  RecoveryTour(Host host, LibvirtDaemon libvirt) {
    this.host = host;
    this.libvirt = libvirt;
    this.recorder = new Recorder(host.varve(), host.folder());
    recorder.abbreviate(libvirt.uri(), "URI");
  }

  Stream<String> facts() throws IOException {
    BiosDomain.createPools(host, "main", "fast", "vault");
    commands();
    steps();
    return Stream.concat(recorder.facts(), steps.stream());
  }

  private void commands() throws IOException {
    String domain = BiosDomain.create(libvirt, "mail");
    recorder.run("vm adopt " + domain + " --pool fast --dry-run");
    recorder.run("vm adopt " + domain + " --pool fast");
    recorder.run("vm move mail --pool main --dry-run");
    recorder.run("vm move mail --pool main");
    host.ok("vm snapshot mail@one");
    host.ok("replica send vm:mail vault --no-snapshot");
    recorder.run("vm verify mail@one --pattern SeaBIOS");
    recorder.run("vm verify mail --every 1w");
    recorder.run("vm verify --list");
    recorder.run("vm show mail");
    recorder.run("vm verify mail --every never");

    String restore = "vm restore vault/mail --pool main --as mail2 --libvirt " + libvirt.uri();
    recorder.run(restore + " --dry-run");
    recorder.run(restore);
    recorder.run(restore);
    HookedCalls.interruptRestore(host, "vault/mail", "kept");
    recorder.run("vm restore --list");
    recorder.table("vm restore --list");
    recorder.run("vm restore --resume kept");
    HookedCalls.interruptRestore(host, "vault/mail", "dropped");
    recorder.run("vm restore --abort dropped --yes");

    recorder.run("vm release mail2 --to " + host.folder() + " --dry-run");
    recorder.run("vm release mail2 --to " + host.folder());
  }

  private void steps() throws IOException {
    String domain = BiosDomain.create(libvirt, "news");
    call(
        RelocateOperations.ADOPT_VM,
        Map.of("domain", domain, "pool", "fast", "exclude", List.of()));
    call(RelocateOperations.MOVE_VM, Map.of("vm", "news", "to", "main"));
    call(RelocateOperations.RELEASE_VM, Map.of("vm", "news", "to", host.folder().toString()));
    call(
        RestoreOperations.RESTORE,
        Map.of("source", "vault/mail", "pool", "main", "as", "mail3", "disksOnly", true));
  }

  private void call(Operation<?, ?> operation, Map<String, Object> request) {
    HookedCalls.call(
        host,
        (name, step) -> steps.add("step %s:%s: is heard".formatted(name, step)),
        operation,
        request);
  }
}
