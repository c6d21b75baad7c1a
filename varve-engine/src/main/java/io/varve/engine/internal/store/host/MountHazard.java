// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.host;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Why a mount is not safe for a pool that several hosts change.
///
/// Hosts can share a pool only if locks hold between them, a host that takes a lock sees the
/// current names, sizes and contents, and a descriptor that has lost its lock cannot write.
///
/// @param reason completes "this mount …"
/// @param fix a sentence
public record MountHazard(String reason, String fix) {
  /// Shared file systems whose caches and locks Varve cannot judge. FUSE types are among them.
  private static final Set<String> UNVERIFIED =
      Set.of(
          "9p",
          "afs",
          "beegfs",
          "cifs",
          "gfs2",
          "gpfs",
          "lustre",
          "ocfs2",
          "smb3",
          "vboxsf",
          "virtiofs");

  private static final String NFS_OPTIONS = "hard,actimeo=0,lookupcache=none";

  /// GlusterFS's client caches, and the volume option that enables each.
  private static final Map<String, String> GLUSTER_CACHES =
      Map.of(
          "performance/md-cache", "performance.stat-prefetch",
          "performance/quick-read", "performance.quick-read",
          "performance/write-behind", "performance.write-behind",
          "performance/open-behind", "performance.open-behind",
          "performance/io-cache", "performance.io-cache",
          "performance/read-ahead", "performance.read-ahead",
          "performance/readdir-ahead", "performance.readdir-ahead",
          "performance/nl-cache", "performance.nl-cache");

  /// Why a shared pool cannot be in a directory of this mount.
  public RefusedException refusal(Path directory) {
    return new RefusedException(
        ProblemCode.NOT_ALLOWED_HERE,
        "%s is not safe for a shared pool: its mount %s".formatted(directory, reason),
        fix
            + " If you know that it stops a host that has lost its locks, add --trust-store to"
            + " 'pool create --shared' or 'pool share'.");
  }

  /// Examines the mount that contains a directory. Returns null if it is safe or local.
  public static @Nullable MountHazard of(Path directory) throws IOException {
    Mount mount = Mount.of(directory);
    return mount == null ? null : of(mount, Path.of("/sys/module/nfs/parameters"));
  }

  static @Nullable MountHazard of(Mount mount, Path nfsParameters) throws IOException {
    String type = mount.type();
    return switch (type) {
      case "ceph", "fuse.ceph", "fuse.ceph-fuse" -> null;
      case "nfs", "nfs4" -> ofNfs(mount, nfsParameters.resolve("recover_lost_locks"));
      case "fuse.glusterfs" -> ofGluster(Path.of(mount.point(), ".meta"));
      default ->
          UNVERIFIED.contains(type) || type.equals("fuse") || type.startsWith("fuse.")
              ? new MountHazard(
                  "is " + type + ", whose caches and locks are not known to work between hosts",
                  "Use CephFS, GlusterFS or NFS 4.1.")
              : null;
    };
  }

  private static @Nullable MountHazard ofNfs(Mount mount, Path recoverLostLocks)
      throws IOException {
    Map<String, String> options = mount.options();
    String reason = null;
    if (options.getOrDefault("vers", "3").compareTo("4.1") < 0) {
      reason = "uses an NFS version before 4.1";
    } else if (!Stream.of("acregmin", "acregmax", "acdirmin", "acdirmax")
            .allMatch(timeout -> "0".equals(options.get(timeout)))
        || !"none".equals(options.get("lookupcache"))) {
      reason = "caches file sizes and names";
    } else if (!options.containsKey("hard")) {
      reason = "gives up on writes that time out";
    } else if (!options.getOrDefault("local_lock", "none").equals("none")) {
      reason = "keeps its locks local";
    }
    if (reason != null) {
      return new MountHazard(
          reason,
          "Unmount it, and mount it with this line in /etc/fstab: '%s %s nfs4 %s 0 0'."
              .formatted(mount.source(), Mount.escape(mount.point()), NFS_OPTIONS));
    }
    return Files.exists(recoverLostLocks) && read(recoverLostLocks).equals("Y")
        ? new MountHazard(
            "takes lost locks again without telling their holder",
            "Run 'echo N >%s', and remove that option from /etc/modprobe.d."
                .formatted(recoverLostLocks))
        : null;
  }

  /// The client's options are not in the mount table, but in its virtual directory `.meta`.
  private static @Nullable MountHazard ofGluster(Path meta) throws IOException {
    Set<String> settings = new TreeSet<>();
    boolean timeouts;
    try (Stream<Path> graph = Files.list(meta.resolve("graphs/active"))) {
      for (Path translator : graph.filter(Files::isDirectory).toList()) {
        String type = read(translator.resolve("type"));
        Path strict = translator.resolve("options/strict-locks");
        if (GLUSTER_CACHES.containsKey(type)) {
          settings.add(GLUSTER_CACHES.get(type) + " off");
        } else if (type.equals("features/shard")) {
          return new MountHazard("is a sharded GlusterFS volume", "Use a volume without sharding.");
        } else if (type.equals("protocol/client")
            && !(Files.exists(strict) && read(strict).matches("on|true|yes|enable|1"))) {
          settings.add("client.strict-locks on");
        }
      }
      // GlusterFS 10 renamed this directory.
      Path fuse = meta.resolve(Files.exists(meta.resolve("root")) ? "root" : "master");
      timeouts =
          read(fuse.resolve("private"))
                  .lines()
                  .filter(line -> line.matches("(entry|attribute)_timeout *= *0\\.?0*"))
                  .count()
              != 2;
    } catch (NoSuchFileException | AccessDeniedException e) {
      return new MountHazard(
          "is GlusterFS, and its cache settings cannot be read (" + e.getFile() + ")",
          "Mount the volume itself, not a subdirectory of it, and run Varve as root.");
    }
    List<String> fixes = new ArrayList<>();
    if (!settings.isEmpty()) {
      fixes.add("Run 'gluster volume set VOLUME " + String.join(" ", settings) + "'.");
    }
    if (timeouts) {
      fixes.add("Mount it with the options attribute-timeout=0,entry-timeout=0.");
    }
    return fixes.isEmpty()
        ? null
        : new MountHazard("caches file sizes, names or locks", String.join(" ", fixes));
  }

  /// These virtual files report a size of zero, so they are read to their end.
  private static String read(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      return new String(in.readNBytes(1 << 16), UTF_8).strip();
    }
  }
}
