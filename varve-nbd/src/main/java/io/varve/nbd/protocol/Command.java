// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.protocol;

/// The commands and their flags. [#FUA] is accepted on every command, and ignored on those that do
/// not list it.
///
/// | command | flags that it knows | data after the header |
/// |---|---|---|
/// | [#READ] | [#DONT_FRAGMENT] | |
/// | [#WRITE] | [#FUA] | what to write |
/// | [#DISCONNECT] | | |
/// | [#FLUSH] | | |
/// | [#TRIM] | [#FUA] | |
/// | [#CACHE] | | |
/// | [#WRITE_ZEROES] | [#FUA], [#NO_HOLE], [#FAST_ZERO] | |
/// | [#BLOCK_STATUS] | [#ONE_EXTENT], [#PAYLOAD] | with `PAYLOAD`: length of the range (8), numbers of contexts (4 each) |
/// | [#RESIZE] | [#FUA] | |
public final class Command {
  public static final int READ = 0;
  public static final int WRITE = 1;
  public static final int DISCONNECT = 2;
  public static final int FLUSH = 3;
  public static final int TRIM = 4;
  public static final int CACHE = 5;
  public static final int WRITE_ZEROES = 6;
  public static final int BLOCK_STATUS = 7;

  /// Of an experimental extension. The offset is the new size of the disk, and the length is zero.
  public static final int RESIZE = 8;

  /// Flag: the change is durable before its reply.
  public static final int FUA = 1;

  /// Flag: the space stays reserved.
  public static final int NO_HOLE = 1 << 1;

  /// Flag: the data come in one chunk.
  public static final int DONT_FRAGMENT = 1 << 2;

  /// Flag: the first stretch of each context is enough.
  public static final int ONE_EXTENT = 1 << 3;

  /// Flag: fail rather than write zeros one by one.
  public static final int FAST_ZERO = 1 << 4;

  /// Flag, with extended headers: the length is that of data that follow. Each write has it.
  public static final int PAYLOAD = 1 << 5;

  private Command() {}

  /// The name for messages.
  public static String name(int command) {
    return switch (command) {
      case READ -> "read";
      case WRITE -> "write";
      case DISCONNECT -> "disconnect";
      case FLUSH -> "flush";
      case TRIM -> "trim";
      case CACHE -> "cache";
      case WRITE_ZEROES -> "write zeroes";
      case BLOCK_STATUS -> "block status";
      case RESIZE -> "resize";
      default -> "request " + command;
    };
  }
}
