// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.vm.VmFile;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Keeps copies of VMs' UEFI variables and TPM state in `firmware/VM-DIGEST` of a pool. A copy is
/// one file, so that its parts change together. It is used only if it matches the digest that the
/// caller has from the cluster's store.
record FirmwareCopies(Context context) {
  private static final int MAX_BYTES = 256 << 20;

  private static Path folder(PoolDirectory poolDir) {
    return poolDir.root().resolve(PoolDirectory.FIRMWARE);
  }

  private static String digest(byte[] bytes) {
    try {
      return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  /// The digest that a copy of these files has; null if there are none.
  static @Nullable String digest(List<VmFile> files) throws IOException {
    return files.isEmpty() ? null : digest(pack(files));
  }

  private static byte[] pack(List<VmFile> files) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    for (VmFile file : files) {
      out.writeUTF(file.name());
      if (Files.size(file.file()) > MAX_BYTES - Integer.BYTES - out.size()) {
        throw new RefusedException(
            ProblemCode.NOT_ALLOWED_HERE,
            "%s: the UEFI variables and TPM state of a VM may have %d MiB together"
                .formatted(file.file(), MAX_BYTES >> 20),
            "Check that the VM's definition names the right file.");
      }
      byte[] content = Files.readAllBytes(file.file());
      out.writeInt(content.length);
      out.write(content);
    }
    return bytes.toByteArray();
  }

  /// Returns `last` if it is still current, or if the guest is changing the files. It stays in the
  /// pool until the next change, because the caller may fail to record its successor.
  @Nullable FirmwareCopy save(
      ResolvedDisk disk, UUID vm, List<VmFile> files, @Nullable FirmwareCopy last)
      throws IOException {
    if (files.isEmpty()) {
      return null;
    }
    byte[] content = pack(files);
    String digest = digest(content);
    Path file = folder(disk.poolDir()).resolve(vm + "-" + digest);
    if (last != null && last.digest().equals(digest) && Files.exists(file)) {
      return last;
    }
    if (!Arrays.equals(content, pack(files))) {
      return last;
    }
    context.rows().requireWritable(disk.poolDir());
    try (PoolLocks.Held lock = context.locks().exclusive(disk.poolDir(), disk.disk().family())) {
      Ownership.ensureSubfolder(folder(disk.poolDir()));
      lock.fence().write(file, content, Ownership.of(folder(disk.poolDir()))::giveOwnerTo);
      deleteExcept(lock.fence(), vm, List.of(digest, last == null ? digest : last.digest()));
    }
    return new FirmwareCopy(digest, context.config().clock().instant());
  }

  /// Deletes all copies of a VM.
  void delete(PoolDirectory poolDir, UUID vm) throws IOException {
    if (!copies(poolDir, vm).isEmpty()) {
      try (PoolLocks.Held lock = context.locks().wholePool(poolDir)) {
        deleteExcept(lock.fence(), vm, List.of());
      }
    }
  }

  private static void deleteExcept(Fence fence, UUID vm, List<String> digests) throws IOException {
    for (Path file : copies(fence.poolDir(), vm)) {
      if (digests.stream().noneMatch(file.toString()::endsWith)) {
        fence.delete(file);
      }
    }
  }

  private static List<Path> copies(PoolDirectory poolDir, UUID vm) throws IOException {
    if (!Files.isDirectory(folder(poolDir))) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(folder(poolDir))) {
      return files.filter(file -> String.valueOf(file.getFileName()).startsWith(vm + "-")).toList();
    }
  }

  /// Something to do with the files of a copy, which exist only until it returns.
  interface Use {
    void run(List<VmFile> files) throws IOException;
  }

  /// @throws DamagedException if the copy does not match its digest
  void open(ResolvedDisk disk, UUID vm, FirmwareCopy copy, Use use) throws IOException {
    Path file = folder(disk.poolDir()).resolve(vm + "-" + copy.digest());
    byte[] content;
    try (InputStream in = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
      content = in.readNBytes(MAX_BYTES);
    }
    if (!digest(content).equals(copy.digest())) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          file + ": the copy of the UEFI variables and TPM state does not match its digest",
          "Define the VM by hand, or restore it from a replica.");
    }
    context.rows().requireWritable(disk.poolDir());
    try (PoolLocks.Held lock = context.locks().exclusive(disk.poolDir(), disk.disk().family())) {
      List<VmFile> files = new ArrayList<>();
      DataInputStream in = new DataInputStream(new ByteArrayInputStream(content));
      while (in.available() > 0) {
        String name = in.readUTF();
        // It is never published, and disappears with the lock's work folder.
        Path part = folder(disk.poolDir()).resolve(vm + "." + files.size());
        try (FileStorage storage = lock.fence().createStaged(part, LockMode.NONE)) {
          storage.write(0, ByteBuffer.wrap(in.readNBytes(in.readInt())));
        }
        files.add(new VmFile(name, lock.fence().staged(part)));
      }
      use.run(files);
    }
  }
}
