// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.protocol;

/// What a server answers to an option.
///
/// | reply | data |
/// |---|---|
/// | [#ACK] | |
/// | [#SERVER] | length of the name (4), name, description |
/// | [#INFO] | a number of [ExportInfo] (2), the fact |
/// | [#META_CONTEXT] | number of the context in block status (4), its name |
/// | an error, bit 31 set | a text for people |
public final class OptionReply {
  public static final long MAGIC = 0x3e889045565a9L;

  /// Bytes before the data.
  public static final int HEADER = 20;

  public static final int ACK = 1;
  public static final int SERVER = 2;
  public static final int INFO = 3;
  public static final int META_CONTEXT = 4;

  private static final int ERROR = 1 << 31;

  /// The server does not know the option.
  public static final int UNSUPPORTED = ERROR | 1;

  /// It knows the option, and does not allow it.
  public static final int POLICY = ERROR | 2;

  /// The data of the option make no sense, or it comes at the wrong time.
  public static final int INVALID = ERROR | 3;

  /// `STARTTLS` has to come first.
  public static final int TLS_REQUIRED = ERROR | 5;

  /// There is no export of this name.
  public static final int UNKNOWN = ERROR | 6;

  /// The server is about to end.
  public static final int SHUTDOWN = ERROR | 7;

  /// The client has to ask for the block sizes, and keep to them.
  public static final int BLOCK_SIZE_REQUIRED = ERROR | 8;

  /// The data of the option are too long.
  public static final int TOO_BIG = ERROR | 9;

  /// `EXTENDED_HEADERS` has to come first.
  public static final int EXTENDED_REQUIRED = ERROR | 10;

  private OptionReply() {}
}
