// SPDX-License-Identifier: Apache-2.0

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;

/// The private libvirt host of `bench/jobs`. Varve manages the VM `own`, and virsh the VM `peer`.
/// Their firmware only halts, so that the guests use no CPU time.
final class JobHost {
  private static final Path ROOT = Path.of("/srv");
  private static final byte HALT = (byte) 0xf4;

  private JobHost() {}

  static String run(String... command) throws IOException, InterruptedException {
    Process process = start(command);
    process.getOutputStream().close();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    if (process.waitFor() != 0) {
      throw new IOException(String.join(" ", command) + ":\n" + output);
    }
    return output.strip();
  }

  static Process start(String... command) throws IOException {
    return new ProcessBuilder(command).directory(ROOT.toFile()).redirectErrorStream(true).start();
  }

  static String sh(String script) throws IOException, InterruptedException {
    return run("sh", "-ec", script);
  }

  /// Creates the firmware, and a disk of 1 GiB with 200 MiB of files as `source.raw` and
  /// `source.qcow2`.
  static void prepare() throws IOException, InterruptedException {
    byte[] firmware = new byte[65536];
    Arrays.fill(firmware, HALT);
    Files.write(ROOT.resolve("source.rom"), firmware);
    sh(
        """
        mkdir files
        tar -c /usr/lib /usr/share 2>/dev/null | head -c 200M | split -a 4 -b 128K - files/
        mkfs.ext4 -q -d files source.raw 1G
        qemu-img convert -O qcow2 source.raw source.qcow2
        """);
  }

  /// Leaves an empty host with the pool `main`.
  static void clear() throws IOException, InterruptedException {
    sh(
        """
        for vm in $(virsh list --name); do virsh destroy $vm; done
        for vm in $(virsh list --all --name); do virsh undefine $vm --snapshots-metadata; done
        find . -mindepth 1 -maxdepth 1 ! -name 'source.*' -exec rm -rf {} +
        rm -f /var/lib/libvirt/varve/*
        varve pool create main /srv/main
        """);
  }

  static void define(String vm, String image, int memoryMib)
      throws IOException, InterruptedException {
    Files.writeString(
        ROOT.resolve("domain.xml"),
        """
        <domain type='qemu'>
          <name>%s</name>
          <memory unit='MiB'>%d</memory>
          <os><type arch='x86_64' machine='pc'>hvm</type><loader type='rom'>/srv/source.rom</loader></os>
          <features><acpi/></features>
          <clock><timer name='pit' present='no'/><timer name='hpet' present='no'/></clock>
          <devices>
            <disk type='file'>
              <driver type='qcow2'/><source file='/srv/%1$s.qcow2'/><target dev='vda' bus='virtio'/>
            </disk>
            <controller type='usb' model='none'/>
            <memballoon model='none'/>
          </devices>
        </domain>
        """
            .formatted(vm, memoryMib));
    sh("cp --sparse=always %s %s.qcow2; virsh define domain.xml".formatted(image, vm));
  }

  /// Starts `own` and `peer` on copies of an image.
  static void startBoth(String image, int memoryMib) throws IOException, InterruptedException {
    define("own", image, memoryMib);
    define("peer", image, memoryMib);
    sh("virsh 'start own; start peer'; sync");
  }

  /// Writes through the devices of both VMs, as their guests would.
  static void write(int pattern, String range) throws IOException, InterruptedException {
    for (String vm : List.of("own", "peer")) {
      for (String request : List.of("write -q -P %d %s".formatted(pattern, range), "flush")) {
        run(
            "virsh",
            "qemu-monitor-command",
            vm,
            "--hmp",
            "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"%s\"".formatted(request));
      }
    }
  }

  /// The active layer of a VM.
  static String top(String vm) throws IOException, InterruptedException {
    return sh("virsh -q domblklist %s | awk '{ print $2 }'".formatted(vm));
  }

  static String backing(String image) throws IOException, InterruptedException {
    return sh("qemu-img info -U %s | sed -n 's/^backing file: //p'".formatted(image));
  }
}
