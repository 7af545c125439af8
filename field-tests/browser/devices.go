package browser

// Devices is a script for PageOptions that lets a test take the microphone away.
// devices.unplug(spare) ends its track, and another opens only if devices.spare is true.
// devices.jobs has the state that the page last reported of each job.
const Devices = `;(() => {
	if (!navigator.mediaDevices) return;
	const open = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
	window.devices = { spare: true, jobs: {}, unplug(spare) {
		this.spare = spare;
		this.microphone.stop();
		return this.microphone.dispatchEvent(new Event('ended'));
	} };
	addEventListener('outrider:job', ({ detail }) => { devices.jobs[detail.job] = detail.state; });
	navigator.mediaDevices.getUserMedia = async (wish) => {
		if (wish.audio && !devices.spare) throw new DOMException('unplugged', 'NotFoundError');
		const stream = await open(wish);
		[devices[wish.audio ? 'microphone' : 'camera']] = stream.getTracks();
		return stream;
	};
})();`
