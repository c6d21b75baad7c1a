// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/// `domains-RELEASE.tar.gz`: a libvirt host with a rule for all domains. All of them are off.
///
/// | domain | what |
/// |---|---|
/// | `mail` | mirrored, with its own settings; it was written after `@first`, which a bitmap tracked |
/// | `blog` | mirrored by the rule |
/// | `debian` | adopted, and excepted from the rule; has a start record and a save record |
/// | `web` | a clone of `debian@v1` with a cloud-init seed; protected by the rule |
/// | `test-1` | excepted from the rule |
///
/// The saved memory is not in the archive, because it depends on the version of QEMU.
///
/// @param made when the archive was taken
/// @param seedDigest the SHA-256 of the seed, as that release read it
record StoredDomains(Instant made, Path folder, String seedDigest) {
  static final String USER_DATA = "#cloud-config\ntimezone: Europe/Oslo\n";

  /// The bytes of the first and second 64 KiB of `mail`. Only the first are in `@first`.
  static final int MIRRORED = 41;

  static final int DIRTY = 42;

  private static final List<String> DOMAINS = List.of("mail", "blog", "debian", "web", "test-1");

  /// Builds the host with the current program and archives it. The daemon must run Varve's hook.
  static void record(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    try (Host host = Host.named("kvm1", folder)) {
      BiosDomain.createPools(host, "main");
      LibvirtDaemon.give(Files.createDirectory(folder.resolve("images")));
      recordMirror(host, libvirt);
      recordTemplateAndClone(host, libvirt);
      define(libvirt, folder, "blog");
      define(libvirt, folder, "test-1");
      host.ok(
          "vm protect --all --except test-* --except debian --pool main --keep 3d --libvirt "
              + libvirt.uri());
      for (String domain : DOMAINS) {
        String xml = libvirt.virsh("dumpxml", domain).ok().out();
        Files.writeString(
            folder.resolve(domain + ".xml"), xml.replaceAll("<emulator>.*</emulator>", ""));
      }
      Files.copy(startRecord(libvirt), folder.resolve("start-record"));
      Files.write(
          folder.resolve("story"),
          Stream.of(
                  Instant.now(),
                  folder,
                  libvirt.uri(),
                  daemonFolder(libvirt),
                  Archives.sha256(seed(host)))
              .map(Object::toString)
              .toList());
    }
    Archives.pack(
        archive,
        folder,
        "home main images start-record story " + String.join(".xml ", DOMAINS) + ".xml");
  }

  private static void recordMirror(Host host, LibvirtDaemon libvirt) throws IOException {
    String address = define(libvirt, host.folder(), "mail");
    libvirt.virsh("start", "mail", "--paused").ok();
    host.ok("vm protect " + address + " --leave-disks --bitmaps --pool main --keep 7d");
    writeAsGuest(libvirt, 0, MIRRORED);
    host.ok("vm snapshot mail@first");
    writeAsGuest(libvirt, 1, DIRTY);
    libvirt.virsh("destroy", "mail", "--graceful").ok();
  }

  private static void recordTemplateAndClone(Host host, LibvirtDaemon libvirt) throws IOException {
    host.ok("vm adopt " + define(libvirt, host.folder(), "debian") + " --pool main");
    host.ok("vm snapshot debian@v1");
    Path userData = Files.writeString(host.folder().resolve("user-data"), USER_DATA);
    host.ok("vm clone debian@v1 web --cloud-init " + userData);
    libvirt.virsh("start", "debian", "--paused").ok();
    libvirt.virsh("save", "debian", libvirt.images().resolve("debian.save").toString()).ok();
    assertThat(host.folder().resolve("main/saves")).isNotEmptyDirectory();
  }

  /// Defines a domain on a new image in `images`, and returns its address.
  static String define(LibvirtDaemon libvirt, Path folder, String name) throws IOException {
    Path image = image(folder, name);
    QemuTools.require().img("create", "-f", "qcow2", image.toString(), "1M").ok();
    LibvirtDaemon.give(image);
    BiosDomain.define(libvirt, name, image);
    return libvirt.uri() + "#" + name;
  }

  static Path image(Path folder, String domain) {
    return folder.resolve("images").resolve(domain + ".qcow2");
  }

  /// Fills one block of 64 KiB through the QEMU of `mail`, so that its bitmap records the write.
  static void writeAsGuest(LibvirtDaemon libvirt, int block, int pattern) throws IOException {
    String write =
        "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write -P %d %dk 64k\""
            .formatted(pattern, block * 64);
    assertThat(libvirt.virsh("qemu-monitor-command", "mail", "--hmp", write).ok().out()).isBlank();
  }

  static byte[] seed(Host host) {
    long size = host.json("disk show main/web-seed").path("size").asLong();
    return host.ok("disk read main/web-seed 0 " + size).bytes();
  }

  /// Where the daemon's hook looks for the start record of `debian`.
  static Path startRecord(LibvirtDaemon libvirt) throws IOException {
    String uuid = libvirt.virsh("domuuid", "debian").ok().out().strip();
    return daemonFolder(libvirt).resolve("libvirt/varve").resolve(uuid);
  }

  private static Path daemonFolder(LibvirtDaemon libvirt) {
    return libvirt.images().getParent();
  }

  /// Unpacks an archive, replaces the paths that it was recorded with, and defines its domains.
  static StoredDomains unpack(Path archive, Path folder, LibvirtDaemon libvirt) throws IOException {
    List<String> story = Archives.unpack(archive, folder);
    String withPaths = "(home/(vms|host-rules)/.*|start-record|[^/]*\\.xml)";
    Archives.replace(folder, withPaths, story.get(1), folder.toString());
    // This also replaces the socket in the URI.
    Archives.replace(folder, withPaths, story.get(3), daemonFolder(libvirt).toString());
    ReleasedHome.move(folder.resolve("home"), story.get(1), folder);
    moveRule(folder, story.get(2), libvirt);
    giveToQemu(folder);
    for (String domain : DOMAINS) {
      libvirt.virsh("define", folder.resolve(domain + ".xml").toString()).ok();
    }
    Path startRecord = startRecord(libvirt);
    LibvirtDaemon.give(Files.createDirectories(startRecord.getParent()));
    LibvirtDaemon.give(Files.copy(folder.resolve("start-record"), startRecord));
    return new StoredDomains(Instant.parse(story.getFirst()), folder, story.get(4));
  }

  /// A rule and the folder of its members are named after the URI.
  static void moveRule(Path folder, String formerUri, LibvirtDaemon libvirt) throws IOException {
    Path rules = folder.resolve("home/host-rules");
    for (String suffix : List.of(".json", "")) {
      Files.move(
          rules.resolve(ruleName(formerUri) + suffix),
          rules.resolve(ruleName(libvirt.uri()) + suffix));
    }
  }

  static void giveToQemu(Path folder) throws IOException {
    for (String owned : List.of("main", "images")) {
      try (Stream<Path> files = Files.walk(folder.resolve(owned))) {
        for (Path file : files.toList()) {
          LibvirtDaemon.give(file);
        }
      }
    }
  }

  /// Does not call the product's function, so that a change to it fails the test.
  private static String ruleName(String uri) {
    return UUID.nameUUIDFromBytes(uri.getBytes(UTF_8)).toString();
  }
}
