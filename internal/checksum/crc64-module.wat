;; The module that crc64-module.ts builds, in the WebAssembly text format. That file explains the
;; algorithm. This text is not loaded at run time: crc64-module.test.ts checks that it assembles to
;; the same bytes.
(module
  ;; Page 0 holds the lookup table and ends in zeros. Pages 1 to 4 hold the input.
  (memory (export "memory") 5)

  ;; Extends $crc over the bytes from $at up to $end, and overwrites those bytes.
  (func (export "update") (param $crc i64) (param $at i32) (param $end i32) (result i64)
    (local $back i32)

    ;; Fold 64 bytes at a time while at least 3322 remain: the largest distance, plus 64.
    (block $folded
      (br_if $folded (i32.lt_u (i32.sub (local.get $end) (local.get $at)) (i32.const 3322)))

      ;; XOR the current remainder into the next eight bytes.
      (i64.store align=1 (local.get $at)
        (i64.xor (i64.load align=1 (local.get $at)) (local.get $crc)))
      (local.set $crc (i64.const 0))

      (loop $fold
        (local.set $back (i32.sub (local.get $at) (i32.const 3258)))

        ;; XOR into each 16 bytes those that lie 1063, 1474, 1658, 2491, 2767, 2996 and 3258 before.
        (local.get $at)
        (v128.load offset=0 align=1 (local.get $at))
        (v128.xor (v128.load offset=2195 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1784 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1600 align=1 (local.get $back)))
        (v128.xor (v128.load offset=767 align=1 (local.get $back)))
        (v128.xor (v128.load offset=491 align=1 (local.get $back)))
        (v128.xor (v128.load offset=262 align=1 (local.get $back)))
        (v128.xor (v128.load offset=0 align=1 (local.get $back)))
        (v128.store offset=0 align=1)

        (local.get $at)
        (v128.load offset=16 align=1 (local.get $at))
        (v128.xor (v128.load offset=2211 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1800 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1616 align=1 (local.get $back)))
        (v128.xor (v128.load offset=783 align=1 (local.get $back)))
        (v128.xor (v128.load offset=507 align=1 (local.get $back)))
        (v128.xor (v128.load offset=278 align=1 (local.get $back)))
        (v128.xor (v128.load offset=16 align=1 (local.get $back)))
        (v128.store offset=16 align=1)

        (local.get $at)
        (v128.load offset=32 align=1 (local.get $at))
        (v128.xor (v128.load offset=2227 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1816 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1632 align=1 (local.get $back)))
        (v128.xor (v128.load offset=799 align=1 (local.get $back)))
        (v128.xor (v128.load offset=523 align=1 (local.get $back)))
        (v128.xor (v128.load offset=294 align=1 (local.get $back)))
        (v128.xor (v128.load offset=32 align=1 (local.get $back)))
        (v128.store offset=32 align=1)

        (local.get $at)
        (v128.load offset=48 align=1 (local.get $at))
        (v128.xor (v128.load offset=2243 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1832 align=1 (local.get $back)))
        (v128.xor (v128.load offset=1648 align=1 (local.get $back)))
        (v128.xor (v128.load offset=815 align=1 (local.get $back)))
        (v128.xor (v128.load offset=539 align=1 (local.get $back)))
        (v128.xor (v128.load offset=310 align=1 (local.get $back)))
        (v128.xor (v128.load offset=48 align=1 (local.get $back)))
        (v128.store offset=48 align=1)

        (local.set $at (i32.add (local.get $at) (i32.const 64)))
        (br_if $fold (i32.ge_u (i32.sub (local.get $end) (local.get $at)) (i32.const 3322)))))

    ;; Process the remaining bytes one at a time: crc = table[(crc ^ byte) & 255] ^ (crc >> 8).
    (block $done
      (loop $next_byte
        (br_if $done (i32.ge_u (local.get $at) (local.get $end)))
        (local.set $back (i32.sub (local.get $at) (i32.const 3258)))
        (local.get $crc)
        (i64.load8_u offset=0 align=1 (local.get $at))
        (i64.xor (i64.load8_u offset=2195 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=1784 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=1600 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=767 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=491 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=262 align=1 (local.get $back)))
        (i64.xor (i64.load8_u offset=0 align=1 (local.get $back)))
        (i64.xor)
        ;; A table entry has eight bytes, so the index and its mask are shifted left by 3.
        (i32.wrap_i64 (i64.shl (i64.const 3)))
        (i64.load align=1 (i32.and (i32.const 0x7f8)))
        (local.set $crc (i64.xor (i64.shr_u (local.get $crc) (i64.const 8))))
        ;; This byte was not folded, so later ones must not collect it.
        (i64.store8 (local.get $at) (i64.const 0))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $next_byte)))

    (local.get $crc)))
