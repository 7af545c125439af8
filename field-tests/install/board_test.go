//go:build field

package install_test

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// Raspberry Pi OS has a swap file, and no memory controller to keep the service out of it.
const likeRaspberryPi = `mkdir -p /etc/systemd/system/outrider.service.d
printf 'Filename\n/var/swap file 204796 0 -2\n' >/etc/swaps
printf '[Service]\nMemorySwapMax=infinity\nBindReadOnlyPaths=/etc/swaps:/proc/swaps\n' >/etc/systemd/system/outrider.service.d/pi.conf
systemctl daemon-reload`

// The image has Perl, but no curl.
const postVideo = `use IO::Socket::UNIX; undef $/;
sub post {
	my ($path, $header, $body) = @_;
	my $s = IO::Socket::UNIX->new("/var/lib/outrider/outrider.sock") or die $!;
	print $s "POST $path HTTP/1.0\r\nHost: localhost\r\n$header\r\nContent-Length: " . length($body) . "\r\n\r\n$body";
	return <$s>;
}
my ($token) = post("/v1/session", "Content-Type: application/json", qq({"user":"alice","password":"$ARGV[0]"})) =~ /"token":"(.*?)"/;
print post("/v1/photos?to=bob&name=a.mp4&size=small", "Authorization: Bearer $token", scalar <STDIN>);`

func TestTheServiceAvoidsSwapAndRunsFFmpeg(t *testing.T) {
	b := newBench(t, "alpha")
	m := b.machine("alpha")
	b.install(m, "1.0.0")
	here := func(script string) []byte {
		out, err := exec.CommandContext(b.ctx, "sh", "-ec", script).Output()
		if err != nil {
			t.Fatalf("%s: %v", script, err)
		}
		return out
	}
	unpack := m.Command(b.ctx, "tar", "-xC", "/", "--skip-old-files", "--keep-directory-symlink")
	unpack.Stdin = bytes.NewReader(here(`tar -ch /usr/bin/ffmpeg $(ldd /usr/bin/ffmpeg | grep -o '/[^ ]*')`))
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if _, err := m.Run(b.ctx, "", "ffmpeg", "-version"); err != nil {
		t.Fatalf("this machine's ffmpeg does not run on the image; install that of the same Debian release: %v", err)
	}
	b.run(m, "", "sh", "-ec", likeRaspberryPi)
	b.found(m, "alice")
	b.run(m, adminPassword+"\n"+userPassword+"\n", "outrider", "user", "add", "bob", "--here", "--admin-password-file", "-", "--password-file", "-")
	video := here("ffmpeg -f lavfi -i testsrc2=s=800x400:d=0.5 -crf 5 -preset ultrafast -movflags frag_keyframe+empty_moov -f mp4 -")
	if out := b.run(m, string(video), "perl", "-e", postVideo, userPassword); !strings.Contains(out, " 201 ") || !strings.Contains(out, `"notes":[]`) {
		t.Errorf("the video was not scaled in a complete sandbox: %s", out)
	}
	// In a container, systemd may not be allowed to raise the limit.
	_, err := m.Run(b.ctx, "", "sh", "-c", "ulimit -l unlimited")
	status := b.run(m, "", "cat", "/proc/"+b.property(m, "MainPID")+"/status")
	locked := regexp.MustCompile(`VmLck:\s+[1-9]`).MatchString(status)
	warned := strings.Contains(b.run(m, "", "journalctl", "--no-pager", "-u", "outrider"), "may be swapped")
	if t.Logf("locked: %v, warned: %v, raising the limit: %v", locked, warned, err); locked == warned || err == nil && !locked {
		t.Error("the node must lock its memory where it may, and warn otherwise")
	}
}
