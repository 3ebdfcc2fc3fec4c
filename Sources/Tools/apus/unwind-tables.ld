/* The program recovers from no C++ exception. Debuggers and profilers follow its frame pointers. */
SECTIONS { /DISCARD/ : { *(.eh_frame) *(.eh_frame_hdr) } } INSERT AFTER .text;
