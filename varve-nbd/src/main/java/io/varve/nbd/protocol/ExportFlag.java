// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd.protocol;

/// What a server can do for an export: 16 bits.
///
/// | bit | name | a client may |
/// |---|---|---|
/// | 0 | [#HAS_FLAGS] | believe the others; always set |
/// | 1 | [#READ_ONLY] | only read |
/// | 2 | [#FLUSH] | send `CMD_FLUSH` |
/// | 3 | [#FUA] | ask for a change to be durable before its reply |
/// | 4 | `ROTATIONAL` | expect seeks to be slow |
/// | 5 | [#TRIM] | send `CMD_TRIM` |
/// | 6 | [#WRITE_ZEROES] | send `CMD_WRITE_ZEROES` |
/// | 7 | [#DONT_FRAGMENT] | ask for the data of a read in one piece |
/// | 8 | [#MULTI_CONNECTION] | flush on one connection what it wrote on others |
/// | 9 | [#RESIZE] | send `CMD_RESIZE` |
/// | 10 | [#CACHE] | send `CMD_CACHE` |
/// | 11 | [#FAST_ZERO] | ask for zeros only if they cost less than a write |
/// | 12 | [#STATUS_PAYLOAD] | name the contexts that it wants in `CMD_BLOCK_STATUS` |
public final class ExportFlag {
  public static final int HAS_FLAGS = 1;
  public static final int READ_ONLY = 1 << 1;
  public static final int FLUSH = 1 << 2;
  public static final int FUA = 1 << 3;
  public static final int TRIM = 1 << 5;
  public static final int WRITE_ZEROES = 1 << 6;
  public static final int DONT_FRAGMENT = 1 << 7;
  public static final int MULTI_CONNECTION = 1 << 8;
  public static final int RESIZE = 1 << 9;
  public static final int CACHE = 1 << 10;
  public static final int FAST_ZERO = 1 << 11;
  public static final int STATUS_PAYLOAD = 1 << 12;

  private ExportFlag() {}
}
