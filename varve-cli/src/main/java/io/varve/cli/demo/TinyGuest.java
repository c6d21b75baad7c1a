// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.demo;

/// A guest that fits into the first sector of its disk, so that the demo needs no operating system.
/// It counts orders: each number goes to the second sector first, then to the serial port. Started
/// again, it goes on after the number that its disk holds.
final class TinyGuest {
  static final int SECTOR = BootListing.SECTOR;

  /// Where the number lies: 16 bits, little endian.
  static final long NUMBER_AT = SECTOR;

  /// For a processor in real mode, from address 7c00 on.
  private static final String CODE =
      """
      31 db           xor bx, bx
      8e db           mov ds, bx
      8e d3           mov ss, bx
      bc 00 7c        mov sp, 7c00
      b4 42           mov ah, 42          ; read
      e8 33 00        call disk
      ff 06 00 7e     next: inc word [7e00]
      b4 43           mov ah, 43          ; write
      e8 2a 00        call disk
      a1 00 7e        mov ax, [7e00]
      bb 0a 00        mov bx, 10
      31 c9           xor cx, cx
      31 d2           digit: xor dx, dx
      f7 f3           div bx
      80 c2 30        add dl, '0'
      52              push dx
      41              inc cx
      85 c0           test ax, ax
      75 f3           jnz digit
      ba f8 03        mov dx, 3f8         ; serial port
      58              tell: pop ax
      ee              out dx, al
      e2 fc           loop tell
      b0 0a           mov al, newline
      ee              out dx, al
      b4 86           mov ah, 86          ; wait for cx:dx microseconds
      31 c9           xor cx, cx
      ba 20 4e        mov dx, 20000
      cd 15           int 15
      eb cd           jmp next
      b0 00           disk: mov al, 0
      b2 80           mov dl, 80          ; the first disk
      be 4b 7c        mov si, packet
      cd 13           int 13
      c3              ret
      10 00 01 00     packet: its length, one sector
      00 7e 00 00     to and from address 7e00
      01 00 00 00     sector 1
      00 00 00 00
      """;

  private TinyGuest() {}

  /// The first sector of a disk that a BIOS boots from.
  static byte[] bootSector() {
    return BootListing.load(CODE);
  }
}
