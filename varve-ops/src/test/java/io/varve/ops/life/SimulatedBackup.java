// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmBackup;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.BitSet;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the files of a [SimulatedDomain] in full.
record SimulatedBackup(SimulatedDomain domain) implements VmBackup {
  @Override
  public List<Source> sources() {
    return domain.disks().stream()
        .map(disk ->
            new Source(disk.device(), disk.file().toString(), Kind.DISK, false, false, null))
        .toList();
  }

  private Chain chain(String device) throws IOException {
    return domain.open(device, ChainOptions.readOnly(OpenGate.anyPlainFile()));
  }

  @Override
  public long size(String device) throws IOException {
    try (Chain chain = chain(device)) {
      return chain.size();
    }
  }

  @Override
  public @Nullable String manager() {
    return null;
  }

  @Override
  public Reading open(Request request, Workspace workspace) throws IOException {
    workspace.atInstant();
    return new Reading() {
      @Override
      public Image image(String device) {
        return new WholeImage(SimulatedBackup.this, device);
      }

      @Override
      public Consistency consistency() {
        return Consistency.CRASH;
      }

      @Override
      public void verify() {}

      @Override
      public @Nullable String token() {
        return null;
      }

      @Override
      public List<String> notes() {
        return List.of();
      }

      @Override
      public void close() {}
    };
  }

  private record WholeImage(SimulatedBackup disks, String device) implements Image {
    @Override
    public long size() throws IOException {
      return disks.size(device);
    }

    @Override
    public BitSet data(long offset, long length) {
      BitSet all = new BitSet();
      all.set(0, (int) Math.ceilDiv(length, BLOCK));
      return all;
    }

    @Override
    public @Nullable BitSet changed(long offset, long length) {
      return null;
    }

    @Override
    public void read(long offset, ByteBuffer target) throws IOException {
      try (Chain chain = disks.chain(device)) {
        chain.read(GuestOffset.of(offset), target);
      }
    }
  }

  @Override
  public boolean isUnchanged(List<String> devices, String token) {
    return false;
  }

  @Override
  public List<String> cleanUp(UUID owner, boolean bitmaps) {
    return List.of();
  }

  @Override
  public void removeStaleBitmaps(UUID owner) {}

  @Override
  public List<String> otherDependencies() {
    return List.of();
  }

  @Override
  public long estimateData(String device) throws IOException {
    return domain.estimatedData == 0 ? size(device) : domain.estimatedData;
  }

  @Override
  public boolean yieldsToStart() {
    return true;
  }

  @Override
  public void awaitStart() {}
}
