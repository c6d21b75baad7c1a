// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Makes a small NTFS volume like that of a running Windows.
final class NtfsImage {
  private static final String SCRIPT =
      """
      set -e
      truncate -s 2M ntfs.raw
      mkntfs -FQq ntfs.raw
      mkdir mount
      ntfs-3g -o no_detach ntfs.raw mount &
      trap 'kill $! || true' EXIT
      until mountpoint -q mount; do kill -0 $!; sleep 0.01; done
      (
        cd mount
        mkdir -p Users/Jörg links/junction packed
        printf 'as it was' >'Users/Jörg/日本 😀'
        touch -d @1000000000 Users/Jörg/*
        mkfifo Users/pipe
        ln -s "$OLDPWD" links/host
        ln -s loop links/loop
        reparse() { setfattr -h -n system.ntfs_reparse_data -v "0x$2" "$1"; }
        users=5c003f003f005c0043003a005c0055007300650072007300
        reparse links/junction 030000a024000000000018001a000000${users}00000000
        touch packed/compact packed/plain
        reparse packed/compact 170000801000000001000000020000000100000000000000
        printf 'hibr%4092s' >hiberfil.sys
      )
      kill $!
      wait
      """;

  private static final int RECORD = 1024;

  private NtfsImage() {}

  /// The volume is dirty and hibernated. Its link `/links/host` leads to `folder`, its junction to
  /// `C:\Users`.
  static byte[] make(Path folder) throws IOException {
    ToolRun.of(List.of("bash"), folder, SCRIPT).ok();
    ByteBuffer volume =
        ByteBuffer.wrap(Files.readAllBytes(folder.resolve("ntfs.raw")))
            .order(ByteOrder.LITTLE_ENDIAN);
    int cluster = volume.getShort(11) * volume.get(13);
    markDirty(volume, volume.getInt(48) * cluster);
    markDirty(volume, volume.getInt(56) * cluster);
    // Windows has such text where an MBR has its table.
    volume.put(446, "Press Ctrl+Alt+Del to restart".getBytes(StandardCharsets.US_ASCII));
    return volume.array();
  }

  /// Returns a copy whose `$LogFile` starts with the restart page of a mounted volume.
  static byte[] withOpenLog(byte[] ntfs) {
    ByteBuffer volume = ByteBuffer.wrap(ntfs.clone()).order(ByteOrder.LITTLE_ENDIAN);
    int cluster = volume.getShort(11) * volume.get(13);
    int data = volume.getInt(48) * cluster + 2 * RECORD;
    data += volume.getShort(data + 20);
    while (volume.getInt(data) != 0x80) {
      data += volume.getInt(data + 4);
    }
    // The first run has a header, a length and a start; here the start takes two bytes.
    int run = data + volume.getShort(data + 32);
    int log = volume.getShort(run + 1 + (volume.get(run) & 0xf)) * cluster;
    volume.put(log, new byte[4096]).put(log, "RSTR".getBytes(StandardCharsets.US_ASCII));
    return volume.putShort(log + 24, (short) 48).putShort(log + 28, (short) 1).array();
  }

  /// Sets the flag in the attribute 0x70 of `$Volume`, in the file table or its mirror.
  private static void markDirty(ByteBuffer volume, int table) {
    int at = table + 3 * RECORD;
    at += volume.getShort(at + 20);
    while (volume.getInt(at) != 0x70) {
      at += volume.getInt(at + 4);
    }
    volume.put(at + volume.getShort(at + 20) + 10, (byte) 1);
  }
}
