;; The module that crc64-module.ts builds, in the WebAssembly text format. That file explains the
;; algorithm. This text is not loaded at run time: crc64-module.test.ts checks that it assembles to
;; the same bytes.
(module
  ;; Page 0 holds the lookup table, and pages 1 to 4 hold the input.
  (memory (export "memory") 5)

  ;; Extends $crc over the bytes from $at up to $end, and overwrites those bytes.
  (func (export "update") (param $crc i64) (param $at i32) (param $end i32) (result i64)
    (local $part0 v128) (local $part1 v128) (local $part2 v128) (local $part3 v128)

    ;; Fold 64 bytes at a time while at least 3322 remain: the largest distance, plus 64.
    (block $folded
      (br_if $folded (i32.lt_u (i32.sub (local.get $end) (local.get $at)) (i32.const 3322)))

      ;; XOR the current remainder into the next eight bytes.
      (i64.store align=1 (local.get $at)
        (i64.xor (i64.load align=1 (local.get $at)) (local.get $crc)))
      (local.set $crc (i64.const 0))

      (loop $fold
        ;; Load the next 64 bytes.
        (local.set $part0 (v128.load offset=0 align=1 (local.get $at)))
        (local.set $part1 (v128.load offset=16 align=1 (local.get $at)))
        (local.set $part2 (v128.load offset=32 align=1 (local.get $at)))
        (local.set $part3 (v128.load offset=48 align=1 (local.get $at)))

        ;; XOR them into the bytes 1063 further on.
        (v128.store offset=1063 align=1 (local.get $at)
          (v128.xor (v128.load offset=1063 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=1079 align=1 (local.get $at)
          (v128.xor (v128.load offset=1079 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=1095 align=1 (local.get $at)
          (v128.xor (v128.load offset=1095 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=1111 align=1 (local.get $at)
          (v128.xor (v128.load offset=1111 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 1474.
        (v128.store offset=1474 align=1 (local.get $at)
          (v128.xor (v128.load offset=1474 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=1490 align=1 (local.get $at)
          (v128.xor (v128.load offset=1490 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=1506 align=1 (local.get $at)
          (v128.xor (v128.load offset=1506 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=1522 align=1 (local.get $at)
          (v128.xor (v128.load offset=1522 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 1658.
        (v128.store offset=1658 align=1 (local.get $at)
          (v128.xor (v128.load offset=1658 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=1674 align=1 (local.get $at)
          (v128.xor (v128.load offset=1674 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=1690 align=1 (local.get $at)
          (v128.xor (v128.load offset=1690 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=1706 align=1 (local.get $at)
          (v128.xor (v128.load offset=1706 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 2491.
        (v128.store offset=2491 align=1 (local.get $at)
          (v128.xor (v128.load offset=2491 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=2507 align=1 (local.get $at)
          (v128.xor (v128.load offset=2507 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=2523 align=1 (local.get $at)
          (v128.xor (v128.load offset=2523 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=2539 align=1 (local.get $at)
          (v128.xor (v128.load offset=2539 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 2767.
        (v128.store offset=2767 align=1 (local.get $at)
          (v128.xor (v128.load offset=2767 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=2783 align=1 (local.get $at)
          (v128.xor (v128.load offset=2783 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=2799 align=1 (local.get $at)
          (v128.xor (v128.load offset=2799 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=2815 align=1 (local.get $at)
          (v128.xor (v128.load offset=2815 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 2996.
        (v128.store offset=2996 align=1 (local.get $at)
          (v128.xor (v128.load offset=2996 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=3012 align=1 (local.get $at)
          (v128.xor (v128.load offset=3012 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=3028 align=1 (local.get $at)
          (v128.xor (v128.load offset=3028 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=3044 align=1 (local.get $at)
          (v128.xor (v128.load offset=3044 align=1 (local.get $at)) (local.get $part3)))

        ;; Distance 3258.
        (v128.store offset=3258 align=1 (local.get $at)
          (v128.xor (v128.load offset=3258 align=1 (local.get $at)) (local.get $part0)))
        (v128.store offset=3274 align=1 (local.get $at)
          (v128.xor (v128.load offset=3274 align=1 (local.get $at)) (local.get $part1)))
        (v128.store offset=3290 align=1 (local.get $at)
          (v128.xor (v128.load offset=3290 align=1 (local.get $at)) (local.get $part2)))
        (v128.store offset=3306 align=1 (local.get $at)
          (v128.xor (v128.load offset=3306 align=1 (local.get $at)) (local.get $part3)))

        (local.set $at (i32.add (local.get $at) (i32.const 64)))
        (br_if $fold (i32.ge_u (i32.sub (local.get $end) (local.get $at)) (i32.const 3322)))))

    ;; Process the remaining bytes one at a time: crc = table[(crc ^ byte) & 255] ^ (crc >> 8).
    (block $done
      (loop $next_byte
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $crc
          (i64.xor
            ;; A table entry has eight bytes, so the index and its mask are shifted left by 3.
            (i64.load align=1
              (i32.and
                (i32.wrap_i64
                  (i64.shl (i64.xor (local.get $crc) (i64.load8_u (local.get $at))) (i64.const 3)))
                (i32.const 0x7f8)))
            (i64.shr_u (local.get $crc) (i64.const 8))))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $next_byte)))

    (local.get $crc)))
