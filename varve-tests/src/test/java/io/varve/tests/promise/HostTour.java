// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;

/// Runs the commands that need QEMU, libvirt or the server, and every command that prints a table.
/// As in [CommandTour], existing lines must not change.
final class HostTour {
  private final Host host;
  private final LibvirtDaemon libvirt;
  private final Path folder;
  private final Recorder recorder;

  HostTour(Host host, LibvirtDaemon libvirt) {
    this.host = host;
    this.libvirt = libvirt;
    this.folder = host.folder();
    this.recorder = new Recorder(host.varve(), folder);
  }

  Stream<String> facts() throws IOException {
    host.ok("pool create main " + folder.resolve("main"));
    host.ok("pool create usb " + folder.resolve("usb"));
    for (String disk : new String[] {"root", "logs", "web", "data", "extra"}) {
      host.ok("disk create main/" + disk + " 1M");
      host.ok("disk write main/" + disk + " 0 --pattern 1 --length 64K");
    }
    tables();
    qmp();
    schedules();
    replicas();
    server();
    libvirt();
    // Whether attach warns about access to the socket depends on the user who runs the test.
    return recorder.facts().filter(fact -> !fact.startsWith("varve attach --json: .warnings"));
  }

  private void qmp() throws IOException {
    host.startVm("shop", "root", "logs");
    run("vm add shop --qmp " + host.monitor("shop"));
    run("vm add shop qmp:" + host.monitor("other"));
    run("vm snapshot shop@one -m first --expires 30d");
    run("vm snapshot shop@one");
    run("vm snapshot shop@lunch --memory");
    run("vm snapshot nobody@one");
    run("vm list");
    run("vm show shop");
    run("vm show nobody");
    recorder.table("vm list");
    run("vm revert shop@one --yes");
    run("vm revert shop@nothing --restart --yes");
    run("vm revert shop@one --restart --keep-as broken --yes");
    run("vm clone shop@one desk --count 2");
    run("vm clone shop@one thick --full");
    run("vm delete shop --yes");
    run("vm delete shop@broken --yes");
    host.stopVm("shop");
    run("vm revert shop@lunch --yes");
    host.startVm("shop", "root", "logs", "incoming");
    run("vm resume shop");
  }

  private void schedules() {
    run("schedule set vm:shop --keep 24h,7d --every 1h --stop-at 100%");
    run("schedule set disk:main/data --keep 3 --every 30min --stop-at 100%");
    run("schedule set pool:usb --keep 30d,12m --stop-at 100%");
    run("schedule set nobody --keep 1d");
    run("schedule set disk:main/data --keep often");
    run("upkeep --dry-run");
    run("upkeep");
    run("upkeep nowhere");
    run("schedule list");
    recorder.table("schedule list");
    run("schedule remove vm:shop");
    run("schedule remove disk:main/data");
  }

  private void replicas() {
    run("replica send main/data usb --follow");
    host.ok("disk write main/data 0 --pattern 2 --length 64K");
    run("snapshot create main/data@two");
    run("replica list");
    recorder.table("replica list");
    run("upkeep --dry-run");
    run("upkeep");
    run("replica send main/data usb --no-snapshot");
    run("replica send vm:shop usb");
    run("replica send main/data nowhere");
    run("replica send main/data /no/pool");
    run("disk delete main/data --with-snapshots --yes");
    run("replica forget main/data usb");
    run("replica forget vm:shop usb");
  }

  private void tables() {
    host.ok("pool create small " + folder.resolve("small"));
    host.ok("disk create small/d 1M");
    for (String snapshot : new String[] {"one", "two", "three"}) {
      host.ok("disk write small/d 0 --pattern 3 --length 64K");
      host.ok("snapshot create small/d@" + snapshot + " -m note --expires 30d");
    }
    host.ok("clone fast small/d@one small/thin");
    host.ok("disk create small/old 1M");
    host.ok("disk delete small/old --yes --grace 1h");
    host.ok("snapshot delete small/d@two --yes --grace 1h");
    host.ok("clone flatten small/thin --background");
    recorder.table("pool list");
    recorder.table("disk list small");
    recorder.table("disk list small --deleted");
    recorder.table("snapshot list small/d");
    recorder.table("snapshot list small/d --deleted");
    recorder.table("snapshot find pool:small");
    recorder.table("snapshot diff small/d@one small/d@three");
    recorder.table("job list");
    recorder.table("where small/d 0");
    host.ok("job run");
  }

  private void server() throws IOException {
    host.serve("small");
    run("serve --listen " + folder.resolve("second"));
    run("attach main/extra");
    run("attach main/data@two");
    run("attach main/nobody");
    host.startVm("served", "nbd:main/extra");
    run("vm add served --qmp " + host.monitor("served"));
    run("vm snapshot served@one");
    run("vm show served");
    run("snapshot create main/extra@two");
    run("attach main/data --vm served --live");
    run("detach main/extra");
    run("detach main/extra --force");
    host.stopVm("served");
    run("vm revert served@one --yes");
    run("detach main/data@two");
    run("detach small");
    run("detach main/logs");
  }

  private void libvirt() throws IOException {
    try (Stream<Path> files = Files.walk(folder.resolve("main"))) {
      for (Path file : files.toList()) {
        LibvirtDaemon.give(file);
      }
    }
    libvirt.define("toured", Path.of(host.file("main/web")));
    String address = "libvirt:" + libvirt.uri() + "#toured";
    host.ok("vm add web " + address);
    libvirt.virsh("start", "toured").ok();
    run("vm snapshot web@one");
    run("vm show web");
    run("vm clone web@one twin");
    run("vm delete twin --undefine --dry-run");
    run("vm delete twin --undefine --yes");
    libvirt.virsh("destroy", "toured").ok();
    run("vm snapshot web@off");
    run("vm revert web@one --yes");
    run("attach main/web --vm web");
    run("detach main/web --vm web");
    run("vm remove web");
  }

  private void run(String line) {
    recorder.run(line);
  }
}
